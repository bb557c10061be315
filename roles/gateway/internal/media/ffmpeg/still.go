package ffmpeg

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Limits of Extract.
const (
	stillTimeout = 90 * time.Second // for several seconds of 4K HEVC on a small server
	maxStill     = 64 << 20         // bytes
)

// ErrTooSlow reports that a still image was not reached in time.
var ErrTooSlow = errors.New("ffmpeg ran out of time")

// Inspect returns ffprobe's JSON output for work that someone asked for, which may take longer than a preview.
func (r *Runner) Inspect(ctx context.Context, user cluster.User, in Input, options ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stillTimeout, ErrTooSlow)
	defer cancel()
	return r.probe(ctx, user, in, maxWorkspaceRun, options...)
}

// Still returns the first frame that leaves a filter chain, as a PNG.
func (r *Runner) Still(ctx context.Context, user cluster.User, in Input, filters string) ([]byte, error) {
	return r.Extract(ctx, user, in, "-map", "0:v:0", "-vf", filters, "-filter_threads", "1", "-frames:v", "1", "-threads", "1",
		"-c:v", "png", "-pred", "paeth", "-compression_level", "3", "-f", "image2pipe")
}

// Extract returns the still or short clip that the output options describe. Unlike Encode, it fails when
// its time is up, because ffmpeg would otherwise deliver an earlier frame.
func (r *Runner) Extract(ctx context.Context, user cluster.User, in Input, options ...string) (_ []byte, err error) {
	release, err := r.acquire(ctx, r.encoders, user, in)
	if err != nil {
		return nil, err
	}
	defer release()
	w, err := r.NewWorkspace("")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	ctx, cancel := context.WithTimeoutCause(ctx, stillTimeout, ErrTooSlow)
	defer cancel()
	if err := w.Run(ctx, &in, slices.Concat(options, []string{"-nostdin", "-y", outputName}), io.Discard); err != nil {
		return nil, err
	}
	f, size, err := w.Open(outputName, maxStill)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	image := make([]byte, size)
	_, err = io.ReadFull(f, image)
	return image, err
}
