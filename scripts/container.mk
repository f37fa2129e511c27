# The container image, the Compose file and the Helm chart of scripts/container (doc/start/CONTAINERS.md).

IMAGE ?= slipring
ENGINE ?= $(firstword $(foreach engine,docker podman buildah,$(if $(shell command -v $(engine)),$(engine))))
# Podman and Buildah write OCI images by default, and that format has no health check.
IMAGE_FORMAT = $(if $(filter docker,$(notdir $(ENGINE))),,--format docker)

image: ## the container image; ENGINE, BASE and IMAGE are optional
	$(if $(ENGINE),,$(error make image needs docker, podman or buildah, and none of them is installed))
	$(ENGINE) build $(IMAGE_FORMAT) -f scripts/container/Dockerfile -t $(IMAGE):$(VERSION) -t $(IMAGE):latest \
	  --build-arg COMMIT=$(COMMIT) $(if $(BASE),--build-arg BASE=$(BASE)) $(IMAGE_FLAGS) .

containers: ## build the image, run Compose file and chart from it, validate both (root)
	@scripts/deps containers
	@scripts/container/check $(PROGRAMS_FROM)

containers-slice: all
	@$(PYTEST) tests/container/test_files.py
