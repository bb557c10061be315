package clipinfo

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/cache"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

const reportBytes = 4 << 10

// Report holds ffprobe's results for a file. Zero fields are unknown.
type Report struct {
	mediafile.Streams
	Timecode string // as the camera shows it, wherever the file keeps it

	// Start is the timestamp of the first picture, and AudioStart that of the sound that goes with it.
	Start, AudioStart float64
	Seconds           float64 // from the first picture to the end of the last
}

// Prober runs ffprobe, and remembers its reports on video and audio. It is safe for concurrent use.
type Prober struct {
	runner *ffmpeg.Runner
	known  *cache.Cache[string, Report] // zero for an unreadable file
}

// NewProber returns a Prober with an empty cache.
func NewProber(runner *ffmpeg.Runner) *Prober {
	return &Prober{runner, cache.New[string, Report](maxCacheBytes)}
}

// Probe reports on a file of the given kind. It returns mediafile.ErrUnreadable if ffprobe finds no
// stream of that kind. Other errors say nothing about the file, and aren't cached.
func (p *Prober) Probe(ctx context.Context, user cluster.User, in ffmpeg.Input, kind mediafile.Kind) (Report, error) {
	if kind != mediafile.KindVideo && kind != mediafile.KindAudio {
		return p.readStreams(ctx, user, in, kind)
	}
	r, err := p.known.Load(fmt.Sprint(in.Files, in.Ext, kind), func() (Report, int, error) {
		r, err := p.readStreams(ctx, user, in, kind)
		if err == nil && kind == mediafile.KindVideo {
			err = p.readFirstFrame(ctx, user, in, &r)
		} else if err == nil && (in.Ext == ".mp3" || in.Ext == ".aac") {
			err = p.measureAudio(ctx, user, in, &r)
		}
		if errors.Is(err, mediafile.ErrUnreadable) {
			return Report{}, 0, nil
		}
		return r, reportBytes, err
	})
	if err == nil && r.Video.Type == "" && r.Audio == nil {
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

func (p *Prober) readStreams(ctx context.Context, user cluster.User, in ffmpeg.Input, kind mediafile.Kind) (r Report, _ error) {
	var out struct {
		Streams []mediafile.Stream
		Format  mediafile.Stream // its length and tags
	}
	if err := p.run(ctx, user, in, &out, "-show_entries", mediafile.StreamEntries); err != nil {
		return r, err
	}
	for _, s := range append(out.Streams, out.Format) {
		if r.Timecode == "" && timecodePattern.MatchString(s.Tags.Timecode) {
			r.Timecode = s.Tags.Timecode
		}
	}
	r.Streams = mediafile.SelectStreams(out.Streams)
	first := r.Video
	if kind == mediafile.KindAudio && len(r.Audio) > 0 {
		first, r.Streams = r.Audio[0], mediafile.Streams{Audio: r.Audio} // without cover art
	} else if kind == mediafile.KindAudio || first.Type == "" {
		return r, mediafile.ErrUnreadable
	}
	r.Start, r.AudioStart, r.Seconds = first.Start, first.Start, cmp.Or(first.Seconds, out.Format.Seconds)
	return r, nil
}

// measureAudio replaces a length of under an hour, which ffprobe may have estimated from the first packets' bit rate.
func (p *Prober) measureAudio(ctx context.Context, user cluster.User, in ffmpeg.Input, r *Report) error {
	var out struct {
		Packets []struct {
			Seconds float64 `json:"duration_time,string"`
		}
	}
	err := p.run(ctx, user, in, &out, "-select_streams", "a:0", "-read_intervals", "%+3601", "-show_entries", "packet=duration_time")
	seconds := -r.Start
	for _, packet := range out.Packets {
		seconds += packet.Seconds
	}
	if seconds < 3600 {
		r.Seconds = seconds
	}
	return err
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
