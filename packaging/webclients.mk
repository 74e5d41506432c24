# Installs the clients for Go, Java and Node.js. "make install" and the container both use this file.

webclientsdir ?= $(prefix)/share/dlock
WEBCLIENTS_TO = "$(call at_home,$(DESTDIR))$(call at_home,$(webclientsdir))"

# In the tree, the package for npm has the version 0.0.0. Its installed copy gets that of dlock.
.PHONY: install-webclients
install-webclients:
	install -D -m 644 -t $(WEBCLIENTS_TO)/go src/webclients/go/go.mod src/webclients/go/dlock.go
	install -D -m 644 -t $(WEBCLIENTS_TO)/java/dlock src/webclients/java/dlock/Dlock.java
	install -D -m 644 -t $(WEBCLIENTS_TO)/node src/webclients/node/dlock.mjs src/webclients/node/dlock.d.mts
	sed 's/"0\.0\.0"/"$(VERSION)"/' src/webclients/node/package.json | install -m 644 /dev/stdin $(WEBCLIENTS_TO)/node/package.json
