package clipinfo

import (
	"cmp"
	"context"
	"errors"
	"math"
	"path"
	"regexp"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// describeQueue is the place in ffprobe's queue that all descriptions share, because a file doesn't name its owner.
const describeQueue cluster.User = ""

var alphaPixels = regexp.MustCompile(`^(yuva|gbrap|rgba|bgra|argb|abgr|ya)`)

// InputOf selects ffmpeg's reader by content where that is known, as a browser does.
func InputOf(f files.File, d *mediafile.Description) ffmpeg.Input {
	ext := strings.ToLower(path.Ext(f.Place.Name))
	switch {
	case d.Format == "", d.Format == "mp3" && (ext == ".aac" || ext == ".flac"): // These can begin with an ID3 tag too.
	case d.Format == "matroska":
		ext = ".mkv"
	case d.Format == "png" && d.Kind == mediafile.KindAnimation:
		ext = ".apng"
	default:
		ext = "." + d.Format
	}
	return ffmpeg.Input{Files: []cluster.Ref{f.Ref}, Ext: ext}
}

// Complete describes a file whose container mediafile only recognises: audio, AVI, MXF or an MPEG transport stream.
// If ffprobe can't read it, a video's d is unchanged and an audio file's is zero. Any error comes with d.
func (p *Prober) Complete(ctx context.Context, f files.File, d mediafile.Description) (mediafile.Description, error) {
	in := InputOf(f, &d)
	if d.Kind == "" && in.IsAudio() { // MP3 and AAC need no header.
		d.Kind = mediafile.KindAudio
	}
	audio := d.Kind == mediafile.KindAudio && d.Audio.Channels == 0
	if !audio && (d.Kind != mediafile.KindVideo || d.Frames > 0) {
		return d, nil
	}
	r, err := p.Probe(ctx, describeQueue, in, d.Kind)
	switch {
	case audio && errors.Is(err, mediafile.ErrUnreadable):
		return mediafile.Description{}, nil
	case audio && errors.Is(err, ffmpeg.ErrUnavailable), errors.Is(err, mediafile.ErrUnreadable):
		return d, nil
	case err != nil:
		return d, err
	}
	full, v := d, &r.Video
	if len(r.Audio) > 0 {
		a := &r.Audio[0]
		full.Audio = mediafile.Audio{Codec: a.Codec, Channels: a.Channels, SampleRate: a.SampleRate}
		full.AudioTracks = len(r.Audio)
	}
	if audio {
		full.Format, full.Audio.Seconds = cmp.Or(d.Format, in.Ext[1:]), max(0, r.Seconds)
		return full, nil
	}
	full.Codec, full.Width, full.Height, full.PixelAspect, full.Alpha = v.Codec, v.Width, v.Height, v.PixelAspect(), alphaPixels.MatchString(v.Pixels)
	full.Rate = v.Rate()
	full.Frames = int64(math.Round(r.Seconds * full.Rate.Float()))
	full.Seconds = float64(full.Frames) / full.Rate.Float()
	full.Timecode = mediafile.ParseTimecode(r.Timecode, full.Rate)
	if full.Frames <= 0 || full.Width <= 0 || !full.Valid() {
		return d, nil
	}
	return full, nil
}
