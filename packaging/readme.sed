# Turns README.md into the guide dlock(7).
1a\
\
## NAME\
\
dlock - run a cron job or a service on one of several hosts\
\
## DESCRIPTION
/^## Develop/,$d
/^!\[/d
/^## /s/.*/\U&/
