package render

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/frames"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// The format of a rendered cut.
const (
	maxLongSide, maxShortSide = 1920, 1088
	bitsPerPixel              = 0.25
	minBitRate, maxBitRate    = 1_000_000, 12_000_000
	audioBitRate              = 192_000
	sampleRate                = mediafile.MixRate
	bytesPerSample            = 4 // two channels of 16 bits
	maxPoster                 = 1 << 20
)

// Files in the workspace.
const (
	videoName      = "video.h264"
	audioName      = "audio.pcm"
	soundtrackName = "soundtrack.pcm"
	movieName      = "cut.mp4"
	posterName     = "poster.jpg"
)

// format is a timeline's output size and highest bit rate.
type format struct {
	width, height int
	bitRate       int64
	audioBitRate  int
}

func formatOf(t *cut.Timeline) format {
	scale := min(1, maxLongSide/float64(max(t.Width, t.Height)), maxShortSide/float64(min(t.Width, t.Height)))
	even := func(side int) int { return max(2, int(math.Round(float64(side)*scale/2))*2) }
	f := format{width: even(t.Width), height: even(t.Height), audioBitRate: audioBitRate}
	f.bitRate = min(maxBitRate, max(minBitRate, int64(float64(f.width*f.height)*t.Rate.Float()*bitsPerPixel)))
	return f
}

func seconds(t *cut.Timeline) float64 { return float64(t.Frames()) / t.Rate.Float() }

// encoder renders one timeline. Each part of a clip is encoded by its own run of ffmpeg, so memory does
// not depend on their number. The runs append to one H.264 stream and one PCM stream, which have no
// timestamps that could drift.
type encoder struct {
	*cut.Timeline
	format
	id       string // tags the file, so that two renders never share content, by which their records are found
	user     cluster.User
	frames   *frames.Service
	runner   *ffmpeg.Runner
	turnCost float64

	lowPriority bool

	// Set by open.
	workspace    *ffmpeg.Workspace
	video, audio *os.File
	pictures     *boundedWriter
}

// maxBytes bounds the size of the rendered file. Each part may overrun the bit rate by one second's buffer.
func (e *encoder) maxBytes() int64 {
	parts := 0
	for i := range e.Clips {
		parts += len(e.partsOf(&e.Clips[i]))
	}
	return int64(float64(e.bitRate+2*audioBitRate) / 8 * (seconds(e.Timeline) + float64(parts) + 2))
}

// workFolder avoids /tmp where it can, because that is often kept in memory.
func workFolder() string {
	if info, err := os.Stat("/var/tmp"); os.Getenv("TMPDIR") == "" && err == nil && info.IsDir() {
		return "/var/tmp"
	}
	return os.TempDir()
}

// open creates the temporary files, unless they exist.
func (e *encoder) open() (err error) {
	if e.workspace != nil {
		return nil
	}
	if e.workspace, err = e.runner.NewWorkspace(workFolder()); err != nil {
		return err
	}
	if e.lowPriority {
		e.workspace.LowerPriority()
	}
	if e.video, err = e.workspace.Create(videoName); err != nil {
		return err
	}
	e.pictures = &boundedWriter{to: e.video, left: e.maxBytes()}
	e.audio, err = e.workspace.Create(audioName)
	return err
}

// close deletes the temporary files.
func (e *encoder) close() (err error) {
	for _, f := range []*os.File{e.video, e.audio} {
		if f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	if e.workspace != nil {
		err = errors.Join(err, e.workspace.Close())
	}
	return err
}

// openMovie opens movieName, and checks that it has every frame.
func (e *encoder) openMovie(ctx context.Context) (movie *os.File, size int64, d mediafile.Description, err error) {
	if movie, size, err = e.workspace.Open(movieName, e.maxBytes()); err != nil {
		return nil, 0, d, err
	}
	if d, err = mediafile.Describe(ctx, movie, size); err == nil && d.Frames != e.Frames() {
		err = fmt.Errorf("the render has %d frames instead of %d", d.Frames, e.Frames())
	}
	if err != nil {
		return nil, 0, d, errors.Join(err, movie.Close())
	}
	return movie, size, d, nil
}

// mux writes movieName from the two streams and the soundtrack.
func (e *encoder) mux(ctx context.Context) error {
	mix, err := e.mixSoundtrack(ctx)
	if err != nil {
		return err
	}
	return e.workspace.Run(ctx, nil, slices.Concat([]string{"-nostdin", "-r", e.rate(), "-f", "h264", "-i", videoName}, pcmInput(audioName), mix, []string{
		"-metadata", "episode_id=" + e.id, "-c:v", "copy", "-video_track_timescale", strconv.FormatInt(e.Rate.Num*max(1, 24_000/e.Rate.Num), 10),
		"-c:a", "aac", "-b:a", strconv.Itoa(e.audioBitRate), "-movflags", "+faststart+write_colr", "-f", "mp4", movieName,
	}), io.Discard)
}

// makePoster writes posterName from movieName.
func (e *encoder) makePoster(ctx context.Context) error {
	afterFade := fmt.Sprintf("%.6f", max(0, float64(e.FadeIn)-0.5)/e.Rate.Float())
	poster := fmt.Sprintf("scale='min(%d,iw)':'min(%[1]d,ih)':force_original_aspect_ratio=decrease:force_divisible_by=2,format=rgb24", files.PosterSide)
	return e.workspace.Run(ctx, nil, []string{
		"-nostdin", "-ss", afterFade, "-f", "mov", "-i", movieName, "-frames:v", "1", "-vf", poster, "-pix_fmt", "yuvj420p",
		"-colorspace", "bt470bg", "-q:v", "3", "-f", "mjpeg", posterName, // JPEG's matrix; ffmpeg 7.1 and later would keep the video's
	}, io.Discard)
}

func (e *encoder) rate() string { return fmt.Sprintf("%d/%d", e.Rate.Num, e.Rate.Den) }

func (e *encoder) sampleAt(frame int64) int64 { return frame * sampleRate * e.Rate.Den / e.Rate.Num }

func pcmInput(name string) []string {
	return []string{"-f", "s16le", "-ar", strconv.Itoa(sampleRate), "-ac", "2", "-i", name}
}

// clipError names the clip that could not be rendered.
type clipError struct {
	number int // 0 for the soundtrack
	name   string
	err    error
}

// Error leaves out the name, which can quote a prompt.
func (e *clipError) Error() string { return fmt.Sprintf("clip %d: %v", e.number, e.err) }

func (e *clipError) Unwrap() error { return e.err }

func (e *clipError) describe() string {
	return fmt.Sprintf("Couldn't render %s.", e.name)
}

// boundedWriter accepts a fixed number of bytes from an untrusted program.
type boundedWriter struct {
	to   io.Writer
	left int64
}

func (w *boundedWriter) Write(p []byte) (int, error) {
	if int64(len(p)) > w.left {
		return 0, errors.New("ffmpeg wrote more than expected")
	}
	w.left -= int64(len(p))
	return w.to.Write(p)
}

// fill writes zeros up to the limit, which in PCM are silence.
func (w *boundedWriter) fill() error {
	zeros := make([]byte, 64<<10)
	for w.left > 0 {
		if _, err := w.Write(zeros[:min(w.left, int64(len(zeros)))]); err != nil {
			return err
		}
	}
	return nil
}
