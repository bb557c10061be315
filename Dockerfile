# Two images; `make image` builds and tries both.
#   docker build -t comfyume-agent .                                       gateway, queue, backup
#   docker build -t comfyume-gpu:1 --target gpu --platform linux/amd64 .   GPU machines and containers, with ComfyUI
# Rented GPUs are x86, and Verda rejects the tag "latest".
# Try:  docker run -p 8800:8800 -v comfyume:/var/lib/comfyume comfyume-agent --dev --gateway-listen 0.0.0.0:8800

# deploy/install.sh and the hosted workflows also take their version of Go from this line.
FROM docker.io/library/golang:1.26.12-bookworm AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION=
# A gateway on ARM hands the agent to GPU machines, which are x86.
RUN build() { CGO_ENABLED=0 go build -trimpath -tags nodynamic -ldflags "-s -w -X main.build=$VERSION" -o "/out/$1" ./agent/comfyume-agent; } && \
    build comfyume-agent && if [ "$(go env GOARCH)" != amd64 ]; then export GOARCH=amd64 && build comfyume-agent-linux-amd64; fi

FROM docker.io/library/debian:bookworm-slim AS base
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates git ffmpeg && rm -r /var/lib/apt/lists/*
ENV COMFYUME_STATE_DIR=/var/lib/comfyume
ENTRYPOINT ["/usr/local/bin/comfyume-agent"]

# The agent is root here, so that each ComfyUI gets a user of its own. CUDA's libraries come with PyTorch, the
# driver from the host: for one below CUDA 13, build with --build-arg TORCH=cu128.
FROM base AS gpu
RUN apt-get update && apt-get install -y --no-install-recommends python3 python3-dev gcc libc6-dev libgomp1 libgl1 && rm -r /var/lib/apt/lists/*
COPY --from=build /out/comfyume-agent /usr/local/bin/
# COMFYUI should be the workshop's version (see `comfyui ls`): a container reinstalls at each start if it is not.
ARG COMFYUI=latest
ARG SOURCE=
ARG TORCH=
ENV COMFYUME_ROLES=gpu COMFYUME_COMFYUI_VERSION=latest NVIDIA_VISIBLE_DEVICES=all NVIDIA_DRIVER_CAPABILITIES=compute,utility,video
RUN env COMFYUME_COMFYUI_VERSION=$COMFYUI COMFYUME_COMFYUI_SOURCE=$SOURCE ${TORCH:+UV_TORCH_BACKEND=$TORCH} comfyume-agent comfyui install && rm -r /var/lib/comfyume-comfyui/software/cache

# The versions are the Makefile's; the agent checks their digests.
FROM base AS wheels
COPY Makefile /
RUN apt-get update && apt-get install -y --no-install-recommends make python3-pip && make wheels WHEELS=/wheels && ls /wheels/comfyui_frontend*

FROM base AS agent
RUN useradd --system --uid 10001 --create-home --home-dir /var/lib/comfyume comfyume
COPY --from=build /out/ /usr/local/bin/
COPY --from=wheels /wheels /usr/local/share/comfyume/wheels
ENV COMFYUME_WHEEL_DIR=/usr/local/share/comfyume/wheels
USER comfyume
VOLUME /var/lib/comfyume
EXPOSE 8800
