package mediafile

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// Element IDs, from RFC 9559.
const (
	idSegment         = 0x18538067
	idInfo            = 0x1549a966
	idTimestampScale  = 0x2ad7b1
	idTracks          = 0x1654ae6b
	idTrackEntry      = 0xae
	idTrackNumber     = 0xd7
	idTrackType       = 0x83
	idCodecID         = 0x86
	idCodecPrivate    = 0x63a2
	idDefaultDuration = 0x23e383
	idVideo           = 0xe0
	idPixelWidth      = 0xb0
	idPixelHeight     = 0xba
	idDisplayWidth    = 0x54b0
	idDisplayHeight   = 0x54ba
	idAlphaMode       = 0x53c0
	idColour          = 0x55b0
	idMatrix          = 0x55b1
	idRange           = 0x55b9
	idTransfer        = 0x55ba
	idPrimaries       = 0x55bb
	idProjection      = 0x7670
	idPoseRoll        = 0x7675
	idAudio           = 0xe1
	idSampleRate      = 0xb5
	idChannels        = 0x9f
	idCluster         = 0x1f43b675
	idTimestamp       = 0xe7
	idBlockGroup      = 0xa0
	idBlock           = 0xa1
	idSimpleBlock     = 0xa3
	idTags            = 0x1254c367
	idTag             = 0x7373
	idSimpleTag       = 0x67c8
	idTagName         = 0x45a3
	idTagString       = 0x4487
)

// Track types.
const (
	videoTrack = 1
	audioTrack = 2
)

// matroskaTrack holds the start of each of a track's settings, by element ID.
type matroskaTrack map[uint64]fields

// number returns a setting, limited so that products of two cannot overflow.
func (t matroskaTrack) number(id uint64) int { return int(min(t[id].unsigned(), math.MaxUint16)) }

type matroskaReader struct {
	*source
	tick          float64 // seconds
	tracks        int
	audioTracks   int
	track         matroskaTrack // the one whose elements are being read
	video, audio  matroskaTrack // the first of each kind
	cluster       int64         // timestamp of the current cluster, in ticks
	frames        []int64       // timestamps of the video track, in ticks
	packets       [2]int64      // the last two timestamps of the audio track
	profile       int64         // of VP9, from the header of a frame
	tag, timecode string
	prompt        Part // the tag in which ComfyUI saves it
}

// readMatroska measures the video blocks themselves: the duration in the header is missing from
// streamed files and includes audio that outlasts the video. It steps into container elements
// instead of recursing, which also handles those of unknown size and files that were cut off.
func readMatroska(s *source) Description {
	r := matroskaReader{source: s, tick: 0.001, track: matroskaTrack{}}
	for at := int64(0); at < s.size && s.require(r.tracks <= maxTracks); {
		e, start, err := partAt(s, at, s.size, elementHeader)
		if err != nil || s.headerOnly && e.ID == idCluster {
			break
		}
		at = e.Body
		switch e.ID {
		case idTrackEntry:
			r.track = matroskaTrack{}
			r.tracks++
		case idSegment, idInfo, idTracks, idVideo, idColour, idProjection, idAudio, idCluster, idBlockGroup, idTags, idTag, idSimpleTag:
		default:
			if at = e.End; at <= s.size {
				r.element(e, start)
			}
		}
	}
	return r.describe()
}

// element takes in a leaf element, of which start is the beginning.
func (r *matroskaReader) element(e Part, start fields) {
	switch e.ID {
	case idTimestampScale:
		r.tick = float64(start.unsigned()) / 1e9
	case idTrackType:
		if kind := start.unsigned(); kind == videoTrack && r.video == nil {
			r.video = r.track
		} else if kind == audioTrack {
			if r.audioTracks++; r.audio == nil {
				r.audio = r.track
			}
		}
	case idCodecPrivate:
		r.track[e.ID] = r.body(e, 1024)
	case idTrackNumber, idCodecID, idDefaultDuration, idPixelWidth, idPixelHeight, idDisplayWidth, idDisplayHeight,
		idAlphaMode, idMatrix, idRange, idTransfer, idPrimaries, idPoseRoll, idSampleRate, idChannels:
		r.track[e.ID] = start
	case idTagName:
		r.tag = string(start)
	case idTagString:
		if strings.EqualFold(r.tag, "timecode") {
			r.timecode = cmp.Or(r.timecode, string(start))
		} else if strings.EqualFold(r.tag, "prompt") {
			r.prompt = e
		}
	case idTimestamp:
		r.cluster = int64(start.unsigned())
	case idBlock, idSimpleBlock:
		number, n := start.varint()
		switch time := r.cluster + int64(int16(start.number(n, 2))); {
		case n == 0 || len(start) < n+2:
		case r.video != nil && number == r.video[idTrackNumber].unsigned():
			r.frames, r.profile = append(r.frames, time), start.number(n+3, 1)&0x30
		case r.audio != nil && number == r.audio[idTrackNumber].unsigned():
			r.packets = [2]int64{r.packets[1], time}
		}
	}
}

func (r *matroskaReader) describe() (d Description) {
	if a := r.audio; a != nil {
		d.Kind, d.AudioTracks = KindAudio, r.audioTracks
		d.Audio = Audio{Codec: codecName(string(a[idCodecID])), Channels: max(1, a.number(idChannels)), Seconds: float64(2*r.packets[1]-r.packets[0]) * r.tick}
		if rate := a[idSampleRate].float(); rate > 0 && rate < math.MaxInt32 {
			d.Audio.SampleRate = int(rate)
		}
	}
	if r.video == nil || len(r.frames) == 0 && !r.headerOnly {
		return d
	}
	v := r.video
	d.Kind, d.Codec, d.Width, d.Height = KindVideo, codecName(string(v[idCodecID])), v.number(idPixelWidth), v.number(idPixelHeight)
	d.Alpha, d.Rotation = v.number(idAlphaMode) == 1, quarterTurns(-v[idPoseRoll].float())
	d.WebCodec = d.Codec == "V_VP8" || d.Codec == "V_VP9" && r.profile == 0
	if d.IsH264() {
		d.h264(v[idCodecPrivate])
	}
	if width, height := float64(v[idDisplayWidth].unsigned()), float64(v[idDisplayHeight].unsigned()); width > 0 && height > 0 {
		d.PixelAspect = pixelAspect(width*float64(d.Height), height*float64(d.Width))
	}
	d.overrideColour(newColour(v[idPrimaries].unsigned(), v[idTransfer].unsigned(), v[idMatrix].unsigned(), v.number(idRange) == 2))
	d.UntaggedBT601 = d.Colour == Colour{} && encodedByComfyUI(r.body(r.prompt, maxBoxBytes), "SaveWEBM")
	if r.headerOnly {
		return d
	}
	r.describeTiming(&d)
	d.Timecode = ParseTimecode(r.timecode, d.Rate)
	return d
}

func (r *matroskaReader) describeTiming(d *Description) {
	slices.Sort(r.frames) // they are stored in decoding order
	d.Start = float64(r.frames[0]) * r.tick
	stated := float64(r.video[idDefaultDuration].unsigned()) / 1e9
	var t timing
	for i := 1; i < len(r.frames); i++ {
		t.add(1, float64(r.frames[i]-r.frames[i-1])*r.tick)
	}
	// Timestamps are rounded to ticks, so the stated duration is more exact where it fits them.
	fits := stated > 0 && math.Abs(float64(t.frames)*stated-t.total) <= 1.5*r.tick
	if t.frames == 0 {
		t.add(1, stated)
	} else {
		t.add(1, t.last)
	}
	t.describe(d)
	if fits && !d.Variable {
		d.setRate(nominalRate(1, stated, 0))
	}
}
