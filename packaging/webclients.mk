# Installs the clients for Go, Java and Node.js. "make install" and the container both use this file.

webclientsdir ?= $(prefix)/share/dlock
WEBCLIENTS_TO = "$(call at_home,$(DESTDIR))$(call at_home,$(webclientsdir))"

# Without a JDK, there is no jar. Its date and its manifest are fixed, so that each build gives the same bytes.
JAR := $(if $(shell command -v javac),$(BUILD)/dlock.jar)
$(BUILD)/dlock.jar: src/webclients/java/dlock/Dlock.java
	rm -rf $(BUILD)/jar
	javac -J-XX:TieredStopAtLevel=1 --release 17 -encoding UTF-8 -d $(BUILD)/jar $<
	install -D -m 644 -t $(BUILD)/jar/META-INF LICENSE
	printf 'Manifest-Version: 1.0\nAutomatic-Module-Name: dlock\nImplementation-Version: $(VERSION)\n' >$(BUILD)/jar/META-INF/MANIFEST.MF
	cd $(BUILD)/jar && export LC_ALL=C && jar --create --no-manifest --date=2026-01-01T00:00:00Z --file ../dlock.jar META-INF/MANIFEST.MF META-INF/LICENSE dlock/*

.PHONY: install-webclients
install-webclients: $(JAR)
	install -D -m 644 -t $(WEBCLIENTS_TO)/go src/webclients/go/go.mod src/webclients/go/dlock.go
	install -D -m 644 -t $(WEBCLIENTS_TO)/java/dlock src/webclients/java/dlock/Dlock.java
	$(if $(JAR),install -m 644 $(JAR) $(WEBCLIENTS_TO)/java,@echo 'install: dlock.jar is missing: install default-jdk-headless, and run this again')
	install -D -m 644 -t $(WEBCLIENTS_TO)/node $(addprefix src/webclients/node/,package.json dlock.cjs dlock.d.cts)
