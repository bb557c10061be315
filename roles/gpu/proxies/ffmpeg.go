package proxies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/picture"
)

// formats are ffmpeg's readers by a file's described format or else its extension. It is never left to
// guess: a playlist that is called film.mp4 would make it read other files.
var formats = map[string]string{
	"mp4": "mov", "m4v": "mov", "mov": "mov", "matroska": "matroska", "webm": "matroska", "mkv": "matroska", "avi": "avi", "mxf": "mxf",
	"exr": "exr_pipe", "dpx": "dpx_pipe", "tif": "tiff_pipe", "tiff": "tiff_pipe",
}

const (
	maxSource = 4 << 30  // bytes: it is copied for ffmpeg, which cannot read the state folder
	heavy     = 50 << 20 // bytes, over which a film gets a proxy whatever its codec
	proxySide = 1920     // pixels
)

// Films reports whether this machine can make posters and proxies of films.
func Films() bool {
	_, a := exec.LookPath("ffmpeg")
	_, b := exec.LookPath("ffprobe")
	return a == nil && b == nil
}

// bench is a folder in which ffmpeg works on one result, called "in".
type bench struct {
	dir    *os.Root
	user   *sandbox.User
	blobs  blob.Store
	format string

	input   string   // the file that ffmpeg reads
	options []string // for reading it
}

func (m *Maker) convert(ctx context.Context, blobs blob.Store, of files.NewOutput, d *mediafile.Description, format string) (made files.Proxies, err error) {
	users, err := sandbox.FindUsers(m.user)
	if err != nil {
		return made, err
	}
	dir, remove, err := folder.Temp("", "proxy")
	if err != nil {
		return made, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	b := bench{blobs: blobs, format: format, input: "in"}
	if b.dir, err = os.OpenRoot(dir); err != nil {
		return made, err
	}
	defer b.dir.Close()
	if b.user, err = users.For(dir); err != nil {
		return made, err
	}
	defer b.user.Release()
	if err := b.lay(ctx, of.Ref); err != nil {
		return made, err
	}
	switch {
	case d.Kind == mediafile.KindAnimation:
		return b.animation(ctx, of, d)
	case strings.HasSuffix(format, "_pipe"):
		return b.picture(ctx)
	}
	return b.film(ctx, of, d)
}

func (b *bench) lay(ctx context.Context, ref blob.Ref) error {
	from, err := b.blobs.Open(ctx, ref)
	if err != nil {
		return err
	}
	defer from.Close()
	return b.create("in", from)
}

// create writes a new file that ffmpeg can read.
func (b *bench) create(name string, from io.Reader) error {
	to, err := b.dir.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close(), b.user.Own(b.dir.Name()))
}

func (b *bench) picture(ctx context.Context) (made files.Proxies, err error) {
	colour := ""
	if b.format == "exr_pipe" {
		colour = mediafile.EXRFilter() + ","
	}
	if made.Poster, err = b.still(ctx, colour+fit(files.PosterSide)); err == nil {
		made.Proxy, err = b.still(ctx, colour+fit(proxySide))
	}
	return made, err
}

func fit(side int) string {
	return fmt.Sprintf("scale='min(%d,iw)':'min(%[1]d,ih)':force_original_aspect_ratio=decrease:force_divisible_by=2", side)
}

// still makes a JPEG. It names JPEG's colour matrix, because ffmpeg 7.1 and later would keep the source's.
func (b *bench) still(ctx context.Context, filters string) (blob.Ref, error) {
	return b.write(ctx, "-frames:v", "1", "-vf", filters, "-pix_fmt", "yuvj420p", "-colorspace", "bt470bg", "-q:v", "3", "-f", "mjpeg")
}

// write has ffmpeg make a file, and keeps it.
func (b *bench) write(ctx context.Context, how ...string) (blob.Ref, error) {
	if err := b.run(ctx, io.Discard, "ffmpeg", append(how, "-nostdin", "-threads", "4", "-map_metadata", "-1", "-fs", fmt.Sprint(files.MaxProxy), "-y", "out")...); err != nil {
		return "", err
	}
	f, err := b.dir.OpenFile("out", os.O_RDONLY|syscall.O_NONBLOCK, 0) // whatever was put there: no link leads out, no pipe holds us
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 || info.Size() >= files.MaxProxy {
		return "", cmp.Or(err, errors.New("ffmpeg's output is empty or too large"))
	}
	ref, _, err := b.blobs.Put(ctx, f, info.Size())
	return ref, err
}

// run writes a program's standard output to out. Errors have none of it: a file's tags hold prompts.
func (b *bench) run(ctx context.Context, out io.Writer, program string, how ...string) error {
	path, err := exec.LookPath(program)
	if err != nil {
		return err
	}
	args := []string{path, "-protocol_whitelist", "file", "-max_pixels", fmt.Sprint(picture.MaxPixels), "-f", b.format}
	p, err := sandbox.Start(sandbox.Config{Name: program, Args: slices.Concat(args, b.options, []string{"-i", b.input}, how), Dir: b.dir.Name(), Home: b.dir.Name(), User: b.user, Out: out, Err: io.Discard, LowPriority: true})
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, p.Kill)()
	if err := p.Wait(); err != nil {
		return fmt.Errorf("%s: %w", program, cmp.Or(context.Cause(ctx), err))
	}
	return nil
}

type beginning []byte

func (b *beginning) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), 64<<10-len(*b))]...)
	return len(p), nil
}
