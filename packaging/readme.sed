# Turns README.md into the guide dlock(7). Its reader has the packages, and may not have the source.
1a\
\
## NAME\
\
dlock - distributed lock service, also for cron jobs and services on one of several hosts\
\
## DESCRIPTION
/^## Run it/,/^## /{/^## How/!d}
s/^From here on, be root .* Then start/As root, start/
/^    make deb /d
/^    apt-get /d
/^    cd build/d
s/ Copy the packages from .*/ Install the packages on each./
/^\[The manual/,$d
s/: see \[the [a-z]*\]([^)]*)//
s/ \[The measurements\].*//
s|\[CHANGELOG\](CHANGELOG)|`/usr/share/doc/dlock-server/NEWS.gz`|
s/ like the others,/,/
s/^## More$/## See also/
/^## /s/.*/\U&/
