# Turns a link to a page, [dlock-locks(7)](dlock-locks.7.md), into a reference as manual pages write it.
s/\[\([a-z.@-]*\)\(([1-8])\)\]([^)]*)/**\1**\2/g
# A link to an example becomes the name of its file.
s/\[\([a-z.]*\)\](\.\.\/examples\/[^)]*)/`\1`/g
