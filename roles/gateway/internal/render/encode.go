package render

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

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
		"-nostdin", "-ss", afterFade, "-f", "mov", "-i", movieName, "-frames:v", "1", "-vf", poster, "-pix_fmt", "yuvj420p", "-q:v", "3", "-f", "mjpeg", posterName,
	}, io.Discard)
}

func (e *encoder) rate() string { return fmt.Sprintf("%d/%d", e.Rate.Num, e.Rate.Den) }

func (e *encoder) sampleAt(frame int64) int64 { return frame * sampleRate * e.Rate.Den / e.Rate.Num }

func pcmInput(name string) []string {
	return []string{"-f", "s16le", "-ar", strconv.Itoa(sampleRate), "-ac", "2", "-i", name}
}

func (e *encoder) encodeClip(ctx context.Context, clip *cut.Clip, video, audio io.Writer) error {
	samples := e.sampleAt(clip.Start+clip.Length) - e.sampleAt(clip.Start)
	sound := &boundedWriter{to: audio, left: samples * bytesPerSample}
	if clip.Gap {
		black := []string{"-f", "lavfi", "-i", fmt.Sprintf("color=black:size=%dx%d:rate=%s", e.width, e.height, e.rate())}
		return errors.Join(e.workspace.Run(ctx, nil, append(black, e.videoOptions(clip, nil)...), video), sound.fill())
	}
	source, err := e.frames.From(ctx, e.user, clip.File, e.SourceFrame(*clip, 0), clip.Rate, e.width, e.height)
	if err != nil {
		return err
	}
	if err := e.workspace.Run(ctx, &source.Input, e.videoOptions(clip, source.Video), video); err != nil {
		return err
	}
	if audio := clip.Description.Audio; !clip.Muted && (audio.Codec != "" || audio.Channels > 0) {
		filters := append(source.Audio, fmt.Sprintf("aresample=%d:async=1:min_hard_comp=0.02:first_pts=0,apad,atrim=end_sample=%d", sampleRate, samples))
		options := []string{"-nostdin", "-map", "0:a:0", "-af", strings.Join(filters, ","), "-ac", "2", "-f", "s16le", "pipe:1"}
		if err := e.workspace.Run(ctx, &source.Input, options, sound); err != nil {
			return err
		}
	}
	return sound.fill()
}

// videoOptions encode a clip's frames, given the filters that decode them at its own rate.
func (e *encoder) videoOptions(clip *cut.Clip, decode []string) []string {
	filters := slices.Concat(decode, []string{
		premultiply(clip),
		fmt.Sprintf("pad=%d:%d:(ow-iw)/2:(oh-ih)/2", e.width, e.height),
		"scale=out_color_matrix=bt709:out_range=tv:flags=bicubic+accurate_rnd+full_chroma_inp", "format=yuv420p", "setsar=1",
		"setparams=colorspace=bt709:color_primaries=bt709:color_trc=iec61966-2-1:range=tv",
		// Rounding each frame's start up selects the same frames as Timeline.SourceFrame.
		"tpad=stop=-1:stop_mode=clone", "fps=fps=" + e.rate() + ":round=up",
	})
	if clip.Start == 0 && e.FadeIn > 0 {
		filters = append(filters, fmt.Sprintf("fade=t=in:s=0:n=%d", e.FadeIn))
	}
	if clip.Start+clip.Length == e.Frames() && e.FadeOut > 0 {
		filters = append(filters, fmt.Sprintf("fade=t=out:s=%d:n=%d", clip.Length-1-e.FadeOut, e.FadeOut))
	}
	bitRate := strconv.FormatInt(e.bitRate, 10)
	return []string{
		"-nostdin", "-map", "0:v:0", "-vf", strings.Join(filters, ","), "-filter_threads", "1", "-frames:v", strconv.FormatInt(clip.Length, 10),
		"-c:v", "libx264", "-threads", "2", "-preset", "veryfast", "-crf", "18", "-maxrate", bitRate, "-bufsize", bitRate,
		// A raw stream can't reorder frames, and frequent key frames make stepping quick.
		"-bf", "0", "-g", "24", "-x264-params", "stitchable=1", "-a53cc", "0",
		"-colorspace", "bt709", "-color_primaries", "bt709", "-color_trc", "iec61966-2-1", "-color_range", "tv", "-f", "h264", "pipe:1",
	}
}

// premultiply shows transparent pixels over black, as the player does.
func premultiply(clip *cut.Clip) string {
	if clip.Description.Alpha {
		return "format=gbrap,premultiply=inplace=1,format=gbrp"
	}
	return "format=gbrp"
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
