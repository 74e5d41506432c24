# make wheel: the module for Python with libdlock in it, and its sdist. src/python/setup.py does the work.

# Debian's Python comes first, because another one does not see the packages that apt installs.
WHEEL_PYTHON ?= $(or $(wildcard /usr/bin/python3),python3)
WHEEL_WORK = $(BUILD)/wheel-work
lacks_module = $(call fails,$(WHEEL_PYTHON) -c 'import $(1)')
# Since version 70.1, setuptools builds wheels by itself.
MISSING_FOR_WHEEL = $(MISSING_COMPILER) $(if $(call lacks_header,stdio.h),libc6-dev) \
	$(if $(call lacks_header,ini.h),libinih-dev) $(if $(call lacks_header,sha2.h),libmd-dev) \
	$(if $(call lacks_module,setuptools),python3-setuptools) \
	$(and $(call lacks_module,wheel),$(call lacks_module,setuptools.command.bdist_wheel),python3-wheel)

# Builds an "sdist" or a "wheel" in dist/, by the same call as pip.
python_build = $(WHEEL_PYTHON) -W ignore -c 'from setuptools import build_meta; build_meta.build_$(1)("dist")' $(if $(Q),>/dev/null)

# It works on a copy, so that the tree stays clean. The wheel is built from the sdist, which shows that the sdist is complete.
# pip may fall back on a wheel without the library, but here that is an error.
# src/python/LICENSE is a symbolic link. In a checkout on Windows, it is a file that has only the link's target.
.PHONY: wheel
wheel:
	$(call stop_without,$(MISSING_FOR_WHEEL))
	$(Q)rm -rf $(BUILD)/wheel $(WHEEL_WORK) && mkdir -p $(WHEEL_WORK)/tree
	$(Q)cp -a Makefile LICENSE include src $(WHEEL_WORK)/tree
	$(Q)cp --remove-destination LICENSE $(WHEEL_WORK)/tree/src/python
	$(Q)cd $(WHEEL_WORK)/tree/src/python && rm -rf dist *.egg-info && $(call python_build,sdist)
	$(Q)mv $(WHEEL_WORK)/tree/src/python/dist $(WHEEL_WORK)
	$(call say,WHEEL,$(BUILD)/wheel)
	$(Q)cd $(WHEEL_WORK) && tar -xf dist/*.tar.gz --strip-components=1 --no-same-owner && $(call python_build,wheel)
	@[ -e $(WHEEL_WORK)/dist/*manylinux*.whl ] || { echo 'wheel: error: libdlock was not built, or needs more than glibc' >&2; exit 1; }
	$(Q)mv $(WHEEL_WORK)/dist $(BUILD)/wheel && rm -rf $(WHEEL_WORK)
	@ls -1 $(BUILD)/wheel/*
