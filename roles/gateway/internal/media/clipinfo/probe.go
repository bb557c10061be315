package clipinfo

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/cache"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Limits of a report.
const (
	maxAudioTracks = 16
	maxChannels    = 64 // which is ffmpeg's limit for mixing
	reportBytes    = 4 << 10
)

// Report holds ffprobe's results for a file. Zero fields are unknown.
type Report struct {
	Video      Stream   // the first video stream
	Audio      []Stream // the audio streams that ffmpeg can decode
	Interlaced bool
	Timecode   string // as the camera shows it, wherever the file keeps it

	// Start is the timestamp of the first picture, and AudioStart that of the sound that goes with it.
	Start, AudioStart float64
	Seconds           float64 // from the first picture to the end of the last
}

// Stream is one of ffprobe's streams.
type Stream struct {
	Index   int
	Type    string  `json:"codec_type"`
	Codec   string  `json:"codec_name"`
	Start   float64 `json:"start_time,string"`
	Seconds float64 `json:"duration,string"`
	Tags    tags

	Width, Height int
	Pixels        string `json:"pix_fmt"`
	Matrix        string `json:"color_space"`
	Transfer      string `json:"color_transfer"`
	Primaries     string `json:"color_primaries"`
	Range         string `json:"color_range"`
	Fields        string `json:"field_order"`
	Aspect        string `json:"sample_aspect_ratio"`
	BaseRate      string `json:"r_frame_rate"`
	AverageRate   string `json:"avg_frame_rate"`

	Channels   int
	Layout     string `json:"channel_layout"`
	Samples    string `json:"sample_fmt"` // absent without a decoder
	SampleRate int    `json:"sample_rate,string"`
}

type tags struct{ Timecode string }

const streamEntries = "stream=index,codec_type,codec_name,start_time,duration,width,height,pix_fmt,color_space,color_transfer,color_primaries," +
	"color_range,field_order,sample_aspect_ratio,r_frame_rate,avg_frame_rate,channels,channel_layout,sample_fmt,sample_rate" +
	":stream_tags=timecode:format=duration:format_tags=timecode"

// Rate returns the lower of a video stream's rates, because either may count fields instead of frames.
func (s *Stream) Rate() mediafile.Fraction {
	base, average := parseFraction(s.BaseRate, "/"), parseFraction(s.AverageRate, "/")
	if base.Den == 0 || average.Den > 0 && average.Float() < 0.9*base.Float() {
		return average
	}
	return base
}

// PixelAspect is zero for square pixels.
func (s *Stream) PixelAspect() mediafile.Fraction {
	aspect := parseFraction(s.Aspect, ":")
	if ratio := aspect.Float(); ratio == 1 || ratio < 0.1 || ratio > 10 {
		return mediafile.Fraction{}
	}
	return aspect
}

// Discrete reports whether an audio stream has more than two channels, and no speaker layout to mix them down by.
func (s *Stream) Discrete() bool {
	return s.Channels > 8 || s.Channels > 2 && (s.Layout == "" || strings.Contains(s.Layout, " ")) // such as "ambisonic 1"
}

// parseFraction returns the zero value unless both numbers are positive.
func parseFraction(text, separator string) (f mediafile.Fraction) {
	if _, err := fmt.Sscanf(text, "%d"+separator+"%d", &f.Num, &f.Den); err != nil || f.Num <= 0 || f.Den <= 0 {
		return mediafile.Fraction{}
	}
	return f
}

// Prober runs ffprobe, and remembers its reports on videos. It is safe for concurrent use.
type Prober struct {
	runner *ffmpeg.Runner
	known  *cache.Cache[string, Report] // zero for an unreadable file
}

// NewProber returns a Prober with an empty cache.
func NewProber(runner *ffmpeg.Runner) *Prober {
	return &Prober{runner, cache.New[string, Report](maxCacheBytes)}
}

// Probe reports on a file of the given kind. It returns mediafile.ErrUnreadable if ffprobe finds no
// pictures. Other errors say nothing about the file, and aren't cached.
func (p *Prober) Probe(ctx context.Context, user cluster.User, in ffmpeg.Input, kind mediafile.Kind) (Report, error) {
	if kind != mediafile.KindVideo {
		return p.readStreams(ctx, user, in)
	}
	r, err := p.known.Load(fmt.Sprint(in.Files, in.Ext), func() (Report, int, error) {
		r, err := p.readStreams(ctx, user, in)
		if err == nil {
			err = p.readFirstFrame(ctx, user, in, &r)
		}
		if errors.Is(err, mediafile.ErrUnreadable) {
			return Report{}, 0, nil
		}
		return r, reportBytes, err
	})
	if err == nil && r.Video.Type == "" {
		err = mediafile.ErrUnreadable
	}
	return r, err
}

// LastPicture returns the seconds from start to a video's last picture. It reads the whole file, once.
func (p *Prober) LastPicture(ctx context.Context, user cluster.User, in ffmpeg.Input, start float64) (float64, error) {
	r, err := p.known.Load(fmt.Sprint(in.Files, in.Ext, " last"), func() (last Report, _ int, err error) {
		var out struct {
			Packets []struct {
				Shown   float64 `json:"pts_time,string"`
				Decoded float64 `json:"dts_time,string"` // all that AVI has
			}
		}
		err = p.run(ctx, user, in, &out, "-select_streams", "v:0", "-show_entries", "packet=pts_time,dts_time")
		for _, packet := range out.Packets {
			last.Seconds = max(last.Seconds, packet.Shown-start, packet.Decoded-start)
		}
		return last, reportBytes, err
	})
	return r.Seconds, err
}

func (p *Prober) run(ctx context.Context, user cluster.User, in ffmpeg.Input, result any, options ...string) error {
	raw, err := p.runner.Inspect(ctx, user, in, options...)
	if ffmpeg.Rejected(err) || err == nil && json.Unmarshal(raw, result) != nil {
		return mediafile.ErrUnreadable
	}
	return err
}

var timecodePattern = regexp.MustCompile(`^\d\d:\d\d:\d\d[:;]\d{2,3}$`)

func (p *Prober) readStreams(ctx context.Context, user cluster.User, in ffmpeg.Input) (r Report, _ error) {
	var out struct {
		Streams []Stream
		Format  struct {
			Seconds float64 `json:"duration,string"`
			Tags    tags
		}
	}
	if err := p.run(ctx, user, in, &out, "-show_entries", streamEntries); err != nil {
		return r, err
	}
	for _, s := range append(out.Streams, Stream{Tags: out.Format.Tags}) {
		if r.Timecode == "" && timecodePattern.MatchString(s.Tags.Timecode) {
			r.Timecode = s.Tags.Timecode
		}
		s.Tags = tags{} // which may be of any size
		switch {
		case s.Type == "video" && r.Video.Type == "":
			r.Video = s
		case s.Type == "audio" && s.Samples != "" && s.SampleRate > 0 && s.Channels > 0 && s.Channels <= maxChannels && len(r.Audio) < maxAudioTracks:
			r.Audio = append(r.Audio, s)
		}
	}
	if r.Video.Type == "" {
		return r, mediafile.ErrUnreadable
	}
	r.Start, r.AudioStart, r.Seconds = r.Video.Start, r.Video.Start, cmp.Or(r.Video.Seconds, out.Format.Seconds)
	r.Interlaced = mediafile.IsInterlaced(r.Video.Fields)
	return r, nil
}

// readFirstFrame adds what only decoding shows. Some codecs flag interlacing only in their frames, a
// transport stream can begin long before a key frame, and an AVI's timestamps lag by its decoder's delay.
func (p *Prober) readFirstFrame(ctx context.Context, user cluster.User, in ffmpeg.Input, r *Report) error {
	if r.Video.Fields != "" && !in.IsTransportStream() && in.Ext != ".avi" {
		return nil
	}
	for _, packets := range []string{"4", "64", "1024"} {
		var out struct {
			Frames []struct {
				Time       float64 `json:"best_effort_timestamp_time,string"`
				Interlaced int     `json:"interlaced_frame"`
			}
		}
		err := p.run(ctx, user, in, &out, "-select_streams", "v:0", "-read_intervals", "%+#"+packets, "-show_entries", "frame=best_effort_timestamp_time,interlaced_frame")
		if err != nil {
			return err
		}
		if len(out.Frames) == 0 {
			continue
		}
		first := out.Frames[0]
		r.Interlaced = r.Interlaced || first.Interlaced == 1
		if in.IsTransportStream() {
			r.Start, r.AudioStart, r.Seconds = first.Time, first.Time, r.Start+r.Seconds-first.Time
		} else if in.Ext == ".avi" {
			r.Start = first.Time
		}
		return nil
	}
	return mediafile.ErrUnreadable
}
