package ffmpeg

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// Converter supplies a copy of a still image that ffmpeg would not read, or would misread.
type Converter interface {
	// WritePNG writes the copy. If it returns false without an error, ffmpeg reads the original.
	WritePNG(ctx context.Context, out io.Writer) (bool, error)
}

const convertedName = "converted.png"

// runConverted is Run for an input with a Converter. The copy exists only during the run, and only on disk.
func (w *Workspace) runConverted(ctx context.Context, in *Input, options []string, out io.Writer) (err error) {
	f, err := w.Create(convertedName)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(filepath.Join(w.cfg.Dir, convertedName))) }()
	converted, err := in.Converter.WritePNG(ctx, f)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if converted {
		in, options = nil, slices.Concat(in.Options, []string{"-protocol_whitelist", "file", "-f", "png_pipe", "-i", convertedName}, options)
	}
	return w.run(ctx, in, options, out, limitScript, maxWorkspaceRun)
}
