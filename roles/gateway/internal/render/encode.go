package render

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/internal/frames"
)

// The format of a rendered cut.
const (
	maxLongSide, maxShortSide = 1920, 1088
	bitsPerPixel              = 0.25
	minBitRate, maxBitRate    = 1_000_000, 12_000_000
	audioBitRate              = 192_000
	sampleRate                = 48_000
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
}

func formatOf(t *cut.Timeline) format {
	scale := min(1, maxLongSide/float64(max(t.Width, t.Height)), maxShortSide/float64(min(t.Width, t.Height)))
	even := func(side int) int { return max(2, int(math.Round(float64(side)*scale/2))*2) }
	f := format{width: even(t.Width), height: even(t.Height)}
	f.bitRate = min(maxBitRate, max(minBitRate, int64(float64(f.width*f.height)*t.Rate.Float()*bitsPerPixel)))
	return f
}

func seconds(t *cut.Timeline) float64 { return float64(t.Frames()) / t.Rate.Float() }

// maxBytes bounds the size of the rendered file. Each clip may overrun the bit rate by one second's buffer.
func maxBytes(t *cut.Timeline) int64 {
	return int64(float64(formatOf(t).bitRate+2*audioBitRate) / 8 * (seconds(t) + float64(len(t.Clips)) + 2))
}

// encoder renders one timeline. Each clip is encoded by its own run of ffmpeg, so memory does not
// depend on their number. The runs append to one H.264 stream and one PCM stream, which have no
// timestamps that could drift.
type encoder struct {
	*cut.Timeline
	format
	user      cluster.User
	frames    *frames.Service
	workspace *ffmpeg.Workspace
	progress  func(frames int64)
}

// encode writes movieName and posterName.
func (e *encoder) encode(ctx context.Context) (err error) {
	video, err := e.workspace.Create(videoName)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, video.Close()) }()
	audio, err := e.workspace.Create(audioName)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, audio.Close()) }()

	pictures := &boundedWriter{to: video, left: maxBytes(e.Timeline)}
	for i := range e.Clips {
		clip := &e.Clips[i]
		if err := e.encodeClip(ctx, clip, pictures, audio); err != nil {
			return &clipError{number: i + 1, name: clip.Name, err: err}
		}
		e.progress(clip.Start + clip.Length)
	}
	mix, err := e.mixSoundtrack(ctx)
	if err != nil {
		return err
	}
	err = e.workspace.Run(ctx, nil, slices.Concat([]string{"-nostdin", "-r", e.rate(), "-f", "h264", "-i", videoName}, pcmInput(audioName), mix, []string{
		"-c:v", "copy", "-video_track_timescale", strconv.FormatInt(e.Rate.Num*max(1, 24_000/e.Rate.Num), 10),
		"-c:a", "aac", "-b:a", strconv.Itoa(audioBitRate), "-movflags", "+faststart+write_colr", "-f", "mp4", movieName,
	}), io.Discard)
	if err != nil {
		return err
	}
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
	number int
	name   string
	err    error
}

// Error leaves out the name, which can quote a prompt.
func (e *clipError) Error() string { return fmt.Sprintf("shot %d: %v", e.number, e.err) }

func (e *clipError) Unwrap() error { return e.err }

func (e *clipError) describe() string {
	return fmt.Sprintf("Couldn't render shot %d (%s).", e.number, e.name)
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
