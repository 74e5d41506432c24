# make image: builds the container for development. The compiler runs in a container too, so this needs only an engine.

# Docker comes first, because Compose looks for the image there. But it must answer this user.
ENGINE ?= $(shell if docker info >/dev/null 2>&1; then echo docker; else command -v podman || command -v docker; fi)
IMAGE := localhost/dlock-dev
IMAGE_ARGUMENTS = $(if $(BASE),--build-arg 'BASE=$(BASE)') $(if $(filter command,$(origin CFLAGS)),--build-arg 'CFLAGS=$(CFLAGS)')

# In its own format, podman would drop the health check. Docker ignores the variable.
.PHONY: image
image:
	BUILDAH_FORMAT=docker $(or $(ENGINE),$(error make image needs Docker or podman: apt-get install podman)) build \
		-f packaging/container/Containerfile -t $(IMAGE) $(strip $(IMAGE_ARGUMENTS)) .
