package mediafile

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// Limits of the audio that is used.
const (
	maxAudioTracks = 16
	maxChannels    = 64 // which is ffmpeg's limit for mixing
)

// Streams holds the streams of a file that are played.
type Streams struct {
	Video      Stream   // the first video stream
	Audio      []Stream // the audio streams that ffmpeg can decode
	Interlaced bool
}

// SelectStreams chooses from all of a file's streams.
func SelectStreams(all []Stream) (r Streams) {
	for _, s := range all {
		s.Tags.Timecode = "" // which may be of any size
		switch {
		case s.Type == "video" && r.Video.Type == "":
			r.Video, r.Interlaced = s, slices.Contains([]string{"tt", "bb", "tb", "bt"}, s.Fields)
		case s.Type == "audio" && s.Samples != "" && s.SampleRate > 0 && s.Channels > 0 && s.Channels <= maxChannels && len(r.Audio) < maxAudioTracks:
			r.Audio = append(r.Audio, s)
		}
	}
	return r
}

// Deinterlace is the ffmpeg filter that makes each interlaced frame show the moment of its first field.
const Deinterlace = "bwdif=mode=send_frame:deint=interlaced"

// NeedsProxy reports whether some browser would play a video or audio file differently from a render, or not at all.
// Without streams, it judges only the description and the name.
func (d *Description) NeedsProxy(name string, s *Streams) bool {
	ext := strings.ToLower(path.Ext(name))
	codecs := []string{"aac", "mp3", "opus", "vorbis", "flac"}
	webM := d.Format == "matroska" && !d.IsH264() && d.Rotation == 0 // browsers ignore Matroska's rotation
	plays := d.WebCodec && (d.Format == "mp4" || webM) && slices.Contains([]string{".mp4", ".m4v", ".mov", ".webm", ".mkv"}, ext)
	if d.Kind == KindAudio {
		plays = slices.Contains([]string{"wav.wav", "mp3.mp3", "flac.flac", "ogg.ogg", "ogg.opus", "mp4.m4a"}, d.Format+ext) && d.Audio.Channels <= 2
	}
	if d.Format == "wav" {
		codecs = []string{"pcm_u8", "pcm_s16le", "pcm_s24le", "pcm_f32le"}
	}
	unusual := func(a Stream) bool {
		return a.Discrete() || a.SampleRate < 8000 || a.SampleRate > 96_000 || !slices.Contains(codecs, a.Codec)
	}
	return !plays || d.AudioTracks > 1 || s.Interlaced || s.Video.ToneMap().Needed() || slices.ContainsFunc(s.Audio, unusual)
}

// Stream is one of ffprobe's streams.
type Stream struct {
	Index    int
	Type     string  `json:"codec_type"`
	Codec    string  `json:"codec_name"`
	Start    float64 `json:"start_time,string"`
	Seconds  float64 `json:"duration,string"`
	TimeBase string  `json:"time_base"`
	Tags     struct{ Timecode string }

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

// StreamEntries is the value of -show_entries that fills a Stream.
const StreamEntries = "stream=index,codec_type,codec_name,start_time,time_base,duration,width,height,pix_fmt,color_space,color_transfer,color_primaries," +
	"color_range,field_order,sample_aspect_ratio,r_frame_rate,avg_frame_rate,channels,channel_layout,sample_fmt,sample_rate" +
	":stream_tags=timecode:format=duration:format_tags=timecode"

// Rate returns the lower of a video stream's rates, because either may count fields instead of frames.
func (s *Stream) Rate() Fraction {
	base, average := parseFraction(s.BaseRate, "/"), parseFraction(s.AverageRate, "/")
	if base.Den == 0 || average.Den > 0 && average.Float() < 0.9*base.Float() {
		return average
	}
	return base
}

// PixelAspect is zero for square pixels.
func (s *Stream) PixelAspect() Fraction {
	aspect := parseFraction(s.Aspect, ":")
	if ratio := aspect.Float(); ratio == 1 || ratio < 0.1 || ratio > 10 {
		return Fraction{}
	}
	return aspect
}

// Discrete reports whether an audio stream has more than two channels, and no speaker layout to mix them down by.
func (s *Stream) Discrete() bool {
	return s.Channels > 8 || s.Channels > 2 && (s.Layout == "" || strings.Contains(s.Layout, " ")) // such as "ambisonic 1"
}

// parseFraction returns the zero value unless both numbers are positive.
func parseFraction(text, separator string) (f Fraction) {
	if _, err := fmt.Sscanf(text, "%d"+separator+"%d", &f.Num, &f.Den); err != nil || f.Num <= 0 || f.Den <= 0 {
		return Fraction{}
	}
	return f
}

// ToneMap returns a video stream's conversion to SDR.
func (s *Stream) ToneMap() ToneMap { return ToneMap{s.Transfer, s.Primaries} }
