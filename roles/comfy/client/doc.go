// Package client drives a ComfyUI. It believes the server as little as any stranger.
package client
