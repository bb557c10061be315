package vhs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// timing is the length and speed of a video, with VideoHelperSuite's field names.
type timing struct {
	FPS      float64 `json:"fps"`
	Duration float64 `json:"duration"`
	Frames   int64   `json:"frames"`
}

type videoInfo struct {
	timing
	Size  [2]int `json:"size"`
	Alpha bool   `json:"alpha"`

	clip mediafile.Description // zero for a container that only ffprobe reads
}

// QueryVideo is GET /vhs/queryvideo: the size, length and frame rate of a video, and what remains
// of it after a loader's selection. Anything that is not a readable video gives an empty object.
func (h *Handler) QueryVideo(c *web.Call) {
	src, ok := h.find(c)
	if !ok {
		c.Empty(fasthttp.StatusNoContent)
		return
	}
	if string(c.QueryArgs().Peek("format")) == "folder" {
		c.Answer(struct{}{})
		return
	}
	ctx, stop := c.WhileConnected()
	defer stop()
	info, err := h.inspect(ctx, c.User, src.files[0])
	if err != nil {
		c.Answer(struct{}{})
		return
	}
	sel := parseSelection(c.QueryArgs())
	if src.isImages() {
		info.timing = timing{sel.imageRate, float64(len(src.files)) / sel.imageRate, int64(len(src.files))}
	}
	start, rate := sel.loaded(info)
	remaining := max(0, info.Duration-start)
	c.Answer(map[string]any{"source": info, "loaded": timing{rate, remaining, int64(math.RoundToEven(remaining * rate))}})
}

// playsAs reports whether browsers play the video from a file with this extension.
func (info *videoInfo) playsAs(ext string) bool {
	if info.clip.IsH264() {
		return info.clip.WebCodec && (ext == ".mp4" || ext == ".m4v")
	}
	return info.clip.WebCodec && ext == ".webm"
}

// inspect uses a file's description. Only files that it has no timing for, such as AVI, need ffprobe.
func (h *Handler) inspect(ctx context.Context, user cluster.User, f files.File) (videoInfo, error) {
	return h.infos.Load(cacheKey{user, string(f.Ref) + extension(f)}, func() (videoInfo, int, error) {
		info, err := h.readHeaders(ctx, f)
		if !errors.Is(err, mediafile.ErrUnreadable) {
			return info, 0, err
		}
		const entries = "stream=pix_fmt,width,height,avg_frame_rate,r_frame_rate:format=duration"
		report, err := h.cfg.Converter.Probe(ctx, user, inputOf(f), entries)
		if err == nil {
			info, err = parseProbe(report)
		}
		return info, 0, err
	})
}

func (h *Handler) readHeaders(ctx context.Context, f files.File) (_ videoInfo, err error) {
	content, err := h.cfg.Blobs.Open(ctx, f.Ref)
	if err != nil {
		return videoInfo{}, err
	}
	defer func() { err = errors.Join(err, content.Close()) }()
	clip, err := mediafile.Describe(ctx, content, content.Size())
	if err == nil && clip.Frames == 0 {
		err = mediafile.ErrUnreadable
	}
	return videoInfo{timing: timing{clip.Rate.Float(), clip.Seconds, clip.Frames}, Size: [2]int{clip.Width, clip.Height}, Alpha: clip.Alpha, clip: clip}, err
}

// alphaFormat matches the names of ffmpeg's pixel formats that have an alpha channel.
var alphaFormat = regexp.MustCompile(`^(yuva|gbrap|ya|rgba|bgra|argb|abgr)`)

func parseProbe(report []byte) (videoInfo, error) {
	var probe struct {
		Streams []struct {
			Pixels        string `json:"pix_fmt"`
			AverageRate   string `json:"avg_frame_rate"`
			BaseRate      string `json:"r_frame_rate"`
			Width, Height int
		}
		Format struct {
			Seconds float64 `json:"duration,string"`
		}
	}
	if err := json.Unmarshal(report, &probe); err != nil {
		return videoInfo{}, fmt.Errorf("invalid report from ffprobe: %w", err)
	}
	if len(probe.Streams) == 0 {
		return videoInfo{}, mediafile.ErrUnreadable
	}
	s, seconds := probe.Streams[0], probe.Format.Seconds
	rate := parseRate(s.AverageRate)
	if rate == 0 {
		rate = parseRate(s.BaseRate)
	}
	if rate == 0 || s.Width <= 0 || !(seconds > 0 && seconds < 1e7) {
		return videoInfo{}, mediafile.ErrUnreadable
	}
	return videoInfo{
		timing: timing{rate, seconds, int64(math.RoundToEven(seconds * rate))},
		Size:   [2]int{s.Width, s.Height},
		Alpha:  alphaFormat.MatchString(s.Pixels),
	}, nil
}

// parseRate reads a fraction such as "24000/1001". It returns 0 if there is none.
func parseRate(fraction string) float64 {
	top, bottom, _ := strings.Cut(fraction, "/")
	frames, topErr := strconv.ParseUint(top, 10, 32)
	seconds, bottomErr := strconv.ParseUint(bottom, 10, 32)
	if topErr != nil || bottomErr != nil || seconds == 0 {
		return 0
	}
	return float64(frames) / float64(seconds)
}
