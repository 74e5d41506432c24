# Installing, and Debian packages.

PC_FILE = sed -e 's|@prefix@|$(prefix)|; s|@libdir@|$(libdir)|; s|@includedir@|$(includedir)|; s|@version@|$(VERSION)|' packaging/libdlock.pc.in
$(BUILD)/install/libdlock.pc: packaging/libdlock.pc.in
	@mkdir -p $(@D)
	$(Q)$(PC_FILE) > $@

# lowdown turns the guides from Markdown into manual pages. Their first line is a title for readers of the Markdown.
LOWDOWN ?= $(shell command -v lowdown)
GUIDES := $(patsubst packaging/man/%.md,$(BUILD)/man/%,$(wildcard packaging/man/*.[1-8].md)) $(BUILD)/man/dlock.7
TO_MAN = sed -e 1d -f packaging/links.sed | $(LOWDOWN) -s -tman -m title=$(basename $(@F)) \
	-m section=$(subst .,,$(suffix $@)) -m 'source=dlock $(VERSION)' -m shiftheadinglevelby=-1 | \
	sed -f packaging/guides.sed
# In some locales, sed has other capital letters and other ranges of letters.
$(GUIDES): export LC_ALL := C.UTF-8
$(BUILD)/man/%: packaging/man/%.md packaging/links.sed packaging/guides.sed
	@mkdir -p $(@D)
	$(call say,MAN,$<)
	$(Q)cat $< | $(TO_MAN) > $@
$(BUILD)/man/dlock.7: README.md packaging/readme.sed packaging/links.sed packaging/guides.sed
	@mkdir -p $(@D)
	$(call say,MAN,$<)
	$(Q)sed -f packaging/readme.sed $< | $(TO_MAN) > $@

MANUALS := $(filter-out %.md,$(wildcard packaging/man/*)) $(if $(LOWDOWN),$(GUIDES))

# A host learns of the new library, users, directories and units.
PREPARE_HOST = ldconfig && systemd-sysusers $(sysusersdir)/dlock.conf $(sysusersdir)/dlock-hold.conf $(sysusersdir)/dlock-web.conf \
	$(sysusersdir)/dlock-redis.conf && \
	systemd-tmpfiles --create $(tmpfilesdir)/dlock.conf && systemctl daemon-reload && journalctl --update-catalog

# Existing settings stay. Units name the programs by their installed paths.
.PHONY: install deb
install: all $(MANUALS)
	install -d $(DESTDIR)$(bindir) $(DESTDIR)$(sbindir) $(DESTDIR)$(libdir)/pkgconfig $(DESTDIR)$(includedir) $(DESTDIR)$(sysconfdir)/dlock/watch.d \
		$(DESTDIR)$(sysconfdir)/dlock/alarm.d $(DESTDIR)$(unitdir) $(DESTDIR)$(generatordir) $(DESTDIR)$(sysusersdir) $(DESTDIR)$(tmpfilesdir) $(DESTDIR)$(catalogdir) $(DESTDIR)$(completionsdir) \
		$(DESTDIR)$(examplesdir)
	install -m 755 $(BUILD)/dlockctl $(DESTDIR)$(bindir)/dlockctl
	install -m 755 $(BUILD)/dlockd $(DESTDIR)$(sbindir)/dlockd
	install -m 755 $(BUILD)/dlock-reboot $(DESTDIR)$(sbindir)/dlock-reboot
	install -m 755 $(BUILD)/dlock-web $(DESTDIR)$(sbindir)/dlock-web
	install -m 755 $(BUILD)/dlock-redis $(DESTDIR)$(sbindir)/dlock-redis
	install -D -m 755 -t $(DESTDIR)$(libexecdir)/dlock $(SERVICE_PROGRAMS) src/dlockctl/alarm/alarm-*
	install -m 755 $(BUILD)/dlock-generator $(DESTDIR)$(generatordir)/dlock-generator
	install -m 644 $(BUILD)/libdlock.so.0 $(DESTDIR)$(libdir)/libdlock.so.0
	ln -sf libdlock.so.0 $(DESTDIR)$(libdir)/libdlock.so
	install -m 644 $(BUILD)/libdlock.a $(DESTDIR)$(libdir)/libdlock.a
	install -D -m 644 -t $(DESTDIR)$(pythondir)/dlock src/python/dlock/*.py src/python/dlock/py.typed
	$(PC_FILE) | install -m 644 /dev/stdin $(DESTDIR)$(libdir)/pkgconfig/libdlock.pc
	install -m 644 include/dlock.h $(DESTDIR)$(includedir)/dlock.h
	for file in etc/*.ini; do \
		[ -e $(DESTDIR)$(sysconfdir)/dlock/$${file#etc/} ] || install -m 644 $$file $(DESTDIR)$(sysconfdir)/dlock/ || exit 1; \
	done
	install -D -m 644 etc/needrestart.conf $(DESTDIR)$(sysconfdir)/needrestart/conf.d/dlock.conf
	install -m 644 systemd/*.service systemd/*.socket systemd/*.path systemd/*.target systemd/*.timer $(DESTDIR)$(unitdir)/
	for file in systemd/*.preset; do install -D -m 644 $$file $(DESTDIR)$(presetdir)/90-$${file#systemd/} || exit 1; done
	install -m 644 systemd/dlock.sysusers $(DESTDIR)$(sysusersdir)/dlock.conf
	install -m 644 systemd/dlock-hold.sysusers $(DESTDIR)$(sysusersdir)/dlock-hold.conf
	install -m 644 systemd/dlock-web.sysusers $(DESTDIR)$(sysusersdir)/dlock-web.conf
	install -m 644 systemd/dlock-redis.sysusers $(DESTDIR)$(sysusersdir)/dlock-redis.conf
	install -m 644 systemd/dlock.tmpfiles $(DESTDIR)$(tmpfilesdir)/dlock.conf
	install -m 644 systemd/*.catalog $(DESTDIR)$(catalogdir)/
	install -m 644 packaging/completions/dlockctl $(DESTDIR)$(completionsdir)/dlockctl
	install -D -m 644 packaging/completions/_dlockctl $(DESTDIR)$(zshdir)/_dlockctl
	install -D -m 644 packaging/completions/dlockctl.fish $(DESTDIR)$(fishdir)/dlockctl.fish
	install -m 644 packaging/examples/* $(DESTDIR)$(examplesdir)/
	sed -i -e 's|/usr/bin/dlockctl|$(bindir)/dlockctl|; s|/usr/sbin/dlock|$(sbindir)/dlock|' \
		-e 's|/usr/libexec/dlock|$(libexecdir)/dlock|' \
		$(patsubst systemd/%,$(DESTDIR)$(unitdir)/%,$(wildcard systemd/*.service))
	for manual in $(MANUALS); do \
		install -D -m 644 $$manual $(DESTDIR)$(mandir)/man$${manual##*.}/$${manual##*/} || exit 1; \
	done
	@$(if $(LOWDOWN),,echo 'install: dlock-jobs(7) and the other guides are missing: install lowdown, and run this again')
	@if [ -z '$(DESTDIR)' ] && [ "$$(id -u)" = 0 ] && [ -d /run/systemd/system ]; then \
		set -x; $(PREPARE_HOST); \
	else \
		echo 'install: now run as root on the host: $(PREPARE_HOST)'; \
	fi

# What install puts there, with the same variables.
.PHONY: uninstall
uninstall:
	rm -rf $(BUILD)/installed
	@$(MAKE) --no-print-directory install DESTDIR=$(abspath $(BUILD)/installed) >/dev/null
	@packaging/uninstall.sh $(BUILD)/installed $(DESTDIR)

# From a copy of what is in the tree, so that the tree stays clean.
DEB_TREE = $(BUILD)/deb/dlock-$(VERSION)
deb:
	rm -rf $(BUILD)/deb
	mkdir -p $(DEB_TREE)
	cp -a Makefile README.md CHANGELOG LICENSE src include etc systemd tests packaging $(DEB_TREE)/
	cp -a packaging/debian $(DEB_TREE)/debian
	find $(DEB_TREE) -name __pycache__ -prune -exec rm -rf {} +
	cd $(DEB_TREE) && env -u BUILD -u MAKEFLAGS -u MAKELEVEL -u MFLAGS DEB_BUILD_OPTIONS="$(DEB_BUILD_OPTIONS)" dpkg-buildpackage -us -uc -b
	if command -v lintian >/dev/null; then lintian --fail-on error,warning $(BUILD)/deb/*.changes; fi
