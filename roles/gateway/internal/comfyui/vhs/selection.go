package vhs

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Limits of a preview.
const (
	maxVideoSeconds = 60
	maxAudioSeconds = 600
	maxImages       = 1500
	maxWidth        = 960
	maxHeight       = 1280
	maxRate         = 240
)

// defaultImageRate is the frame rate at which VideoHelperSuite previews images.
const defaultImageRate = 8

// selection is the part of a source that a loader's widgets select. Zero values select everything.
type selection struct {
	startTime float64 // seconds
	duration  float64 // seconds of audio
	skip      int     // frames or images
	everyNth  int     // at least 1
	limit     int     // frames or images
	forceRate float64 // frames per second to which a video is resampled
	imageRate float64 // frames per second of an image sequence
	width     int     // of the preview, in pixels
	aspect    float64 // width over height to crop to
}

// parseSelection reads the parameters. Only numbers reach ffmpeg's command line, and one that is
// invalid counts as absent.
func parseSelection(query *fasthttp.Args) selection {
	number := func(name string, limit float64) float64 { return parseNumber(string(query.Peek(name)), limit) }
	const large = 1e7
	s := selection{
		startTime: number("start_time", large),
		duration:  number("duration", large),
		skip:      int(max(number("skip_first_frames", large), number("skip_first_images", large))),
		everyNth:  max(1, int(number("select_every_nth", large))),
		limit:     int(max(number("frame_load_cap", large), number("image_load_cap", large))),
		forceRate: number("force_rate", maxRate),
		imageRate: cmp.Or(number("frame_rate", maxRate), defaultImageRate),
		width:     maxWidth,
	}
	w, h, _ := strings.Cut(string(query.Peek("force_size")), "x")
	width, height := parseNumber(w, large), parseNumber(h, large)
	if width > 0 {
		s.width = min(maxWidth, int(math.Ceil(width/64))*64) // in steps, so that resizing a node reuses its preview
	}
	if width > 0 && height > 0 {
		s.aspect = min(max(width/height, 0.05), 20)
	}
	return s
}

// parseNumber returns a number between 0.001 and limit, or 0.
func parseNumber(text string, limit float64) float64 {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(n) || n < 0.001 {
		return 0
	}
	return min(n, limit)
}

func decimal(n float64) string { return strconv.FormatFloat(n, 'f', 4, 64) }

// loaded returns when the selected frames of a video start, and their frame rate.
func (s selection) loaded(info videoInfo) (start, rate float64) {
	rate = cmp.Or(s.forceRate, info.FPS)
	return s.startTime + float64(s.skip)/rate, rate / float64(s.everyNth)
}

// changes reports whether the selection looks different from the whole video.
func (s selection) changes(info videoInfo) bool {
	start, rate := s.loaded(info)
	return start > 0 || rate != info.FPS || s.aspect > 0 || s.limit > 0 && int64(s.limit) < info.Frames
}

func inputOf(f files.File) ffmpeg.Input {
	return ffmpeg.Input{Files: []blob.Ref{f.Ref}, Ext: extension(f)}
}

func (s selection) videoCommand(f files.File, info videoInfo) (ffmpeg.Input, []string) {
	in := inputOf(f)
	start, rate := s.loaded(info)
	if start > 0 {
		// Seeking a little early keeps the first frame when its timestamp was rounded down.
		in.Options = append(in.Options, "-ss", decimal(max(0, start-0.002)))
	}
	if info.clip.Codec == "V_VP9" && info.Alpha {
		in.Options = append(in.Options, "-c:v", "libvpx-vp9") // ffmpeg's own decoder ignores transparency
	}
	filters := []string{info.clip.ColourFilter()}
	if s.forceRate > 0 {
		filters = append(filters, "fps="+decimal(s.forceRate))
	}
	if s.everyNth > 1 {
		filters = append(filters, "framestep="+strconv.Itoa(s.everyNth))
	}
	seconds := float64(maxVideoSeconds)
	if s.limit > 0 {
		seconds = min(seconds, float64(s.limit)/rate)
		filters = append(filters, "trim=end_frame="+strconv.Itoa(s.limit))
	}
	if in.ToneMap = info.clip.Colour.ToneMap(); in.ToneMap.Needed() { // Shrinking first saves time.
		filters = append(filters, fmt.Sprintf("scale='min(%d,iw)':-2", maxWidth), in.ToneMap.Filters())
	}
	return in, slices.Concat([]string{"-map", "0:v:0", "-map", "0:a:0?", "-t", decimal(seconds)}, s.videoOptions(filters), audioOptions())
}

// sequenceCommand selects from images. The input has no files if the selection is empty.
func (s selection) sequenceCommand(src source) (ffmpeg.Input, []string) {
	in := ffmpeg.Input{Options: []string{"-framerate", decimal(s.imageRate)}}
	limit := min(cmp.Or(s.limit, maxImages), maxImages)
	for i := s.skip; i < len(src.files) && len(in.Files) < limit; i += s.everyNth {
		// ffmpeg reads a sequence with one decoder, so images of other types are left out.
		in.Ext = cmp.Or(in.Ext, extension(src.files[i]))
		if extension(src.files[i]) == in.Ext {
			in.Files = append(in.Files, src.files[i].Ref)
		}
	}
	if in.Ext == ".exr" {
		return in, s.videoOptions([]string{mediafile.EXRFilter()})
	}
	return in, s.videoOptions(nil)
}

func (s selection) audioCommand(f files.File) (ffmpeg.Input, []string) {
	in := inputOf(f)
	if s.startTime > 0 {
		in.Options = []string{"-ss", decimal(s.startTime)}
	}
	seconds := min(cmp.Or(s.duration, maxAudioSeconds), maxAudioSeconds)
	return in, append([]string{"-map", "0:a:0", "-t", decimal(seconds)}, audioOptions()...)
}

// videoOptions crops and scales after the given filters, and encodes as quickly as VP9 can.
func (s selection) videoOptions(filters []string) []string {
	if s.aspect > 0 {
		filters = append(filters, fmt.Sprintf("crop='min(iw,ih*%[1]s)':'min(ih,iw/%[1]s)'", decimal(s.aspect)))
	}
	filters = append(filters,
		fmt.Sprintf("scale='min(%d,iw)':'min(%d,ih)':force_original_aspect_ratio=decrease:out_color_matrix=bt709:out_range=tv", s.width, maxHeight),
		"format=yuv420p|yuva420p")
	return []string{
		"-vf", strings.Join(filters, ","), "-colorspace", "bt709", "-color_range", "tv",
		"-c:v", "libvpx-vp9", "-deadline", "realtime", "-cpu-used", "8", "-crf", "33", "-b:v", "1M",
	}
}

func audioOptions() []string { return []string{"-c:a", "libopus", "-ac", "2", "-b:a", "96k"} }
