// Package video encodes MP4 files with H.264 video and silent AAC audio, so that sketch can
// return a playable video without ffmpeg or cgo. Frames are not compressed: it suits short clips.
package video

import (
	"errors"
	"fmt"
	"image"
	"math"
	"slices"

	"github.com/abema/go-mp4"
)

// Clip describes a video to encode.
type Clip struct {
	Width, Height int // in pixels; both must be even
	Frames        int
	// Frame returns frame i, of the clip's size.
	Frame func(i int) *image.NRGBA
	// FPS is rounded to three decimals, as in ComfyUI.
	FPS   float64
	Audio *Silence // nil means no audio track
	Tags  []Tag
}

// Silence is a silent audio track. It is trimmed to the length of the video.
type Silence struct {
	Seconds    float64
	SampleRate int
	Channels   int // 1 or 2
}

// Tag is one entry of the container's metadata.
type Tag struct {
	Key   string
	Value []byte
}

// Encode returns the clip as an MP4 file.
func Encode(clip Clip) ([]byte, error) {
	if clip.Width < 2 || clip.Height < 2 || clip.Width%2 != 0 || clip.Height%2 != 0 {
		return nil, fmt.Errorf("H.264 needs an even width and height, not %d x %d", clip.Width, clip.Height)
	}
	if clip.Frames < 1 || !(clip.FPS >= 1 && clip.FPS <= 1000) {
		return nil, errors.New("a video needs at least one frame and a frame rate from 1 to 1000")
	}
	tracks := []track{videoTrack(clip)}
	if clip.Audio != nil {
		audio, err := audioTrack(*clip.Audio, tracks[0].seconds())
		if err != nil {
			return nil, err
		}
		if len(audio.samples) > 0 {
			tracks = append(tracks, audio)
		}
	}
	return mux(tracks, clip.Tags)
}

func videoTrack(clip Clip) track {
	encoder := h264Encoder{width: clip.Width, height: clip.Height}
	sps, pps := encoder.sequenceParameters(), pictureParameters()
	const dpi72 = 72 << 16
	t := track{
		handler: "vide", width: clip.Width, height: clip.Height, timescale: int(math.Round(clip.FPS * 1000)), sampleDuration: 1000,
		header: newBox(&mp4.Vmhd{FullBox: flags(1)}),
		format: newBox(&mp4.VisualSampleEntry{
			SampleEntry: sampleEntry(mp4.BoxTypeAvc1()), Width: uint16(clip.Width), Height: uint16(clip.Height),
			Horizresolution: dpi72, Vertresolution: dpi72, FrameCount: 1, Depth: 24, PreDefined3: -1,
		}, newBox(&mp4.AVCDecoderConfiguration{
			AnyTypeBox: mp4.AnyTypeBox{Type: mp4.BoxTypeAvcC()}, ConfigurationVersion: 1,
			Profile: profile, ProfileCompatibility: constraints, Level: level, Reserved: 63, LengthSizeMinusOne: 3, Reserved2: 7,
			NumOfSequenceParameterSets: 1, SequenceParameterSets: []mp4.AVCParameterSet{{Length: uint16(len(sps)), NALUnit: sps}},
			NumOfPictureParameterSets: 1, PictureParameterSets: []mp4.AVCParameterSet{{Length: uint16(len(pps)), NALUnit: pps}},
		})),
	}
	for i := range clip.Frames {
		sample, key := encoder.encode(clip.Frame(i))
		t.samples = append(t.samples, sample)
		if key {
			t.keyFrames = append(t.keyFrames, uint32(i+1))
		}
	}
	return t
}

// audioTrack repeats one silent AAC-LC frame.
func audioTrack(audio Silence, maxSeconds float64) (track, error) {
	const samplesPerFrame, objectTypeLC = 1024, 2
	rates := []int{96000, 88200, 64000, 48000, 44100, 32000, 24000, 22050, 16000, 12000, 11025, 8000, 7350}
	rateIndex := slices.Index(rates, audio.SampleRate)
	if rateIndex < 0 {
		return track{}, fmt.Errorf("AAC does not support a sample rate of %d Hz", audio.SampleRate)
	}
	var frame []byte
	switch audio.Channels {
	case 1:
		frame = []byte{0x01, 0x18, 0x20, 0x07}
	case 2:
		frame = []byte{0x21, 0x10, 0x04, 0x60, 0x8c, 0x1c}
	default:
		return track{}, fmt.Errorf("audio must have 1 or 2 channels, not %d", audio.Channels)
	}
	var config bitWriter
	config.bits(objectTypeLC, 5)
	config.bits(rateIndex, 4)
	config.bits(audio.Channels, 4)
	config.bits(0, 3)
	// Rounding down keeps the file's duration equal to that of its video.
	frames := int(max(0, min(audio.Seconds, maxSeconds)) * float64(audio.SampleRate) / samplesPerFrame)
	entry := &mp4.AudioSampleEntry{SampleEntry: sampleEntry(mp4.BoxTypeMp4a()), ChannelCount: uint16(audio.Channels), SampleSize: 16}
	if audio.SampleRate <= math.MaxUint16 { // higher rates appear in the decoder configuration only
		entry.SampleRate = uint32(audio.SampleRate) << 16
	}
	const mpeg4Audio, audioStream = 0x40, 5
	return track{
		handler: "soun", timescale: audio.SampleRate, sampleDuration: samplesPerFrame, samples: slices.Repeat([][]byte{frame}, frames),
		header: newBox(&mp4.Smhd{}),
		// A descriptor's size includes the descriptors nested in it, each with a header of 5 bytes.
		format: newBox(entry, newBox(&mp4.Esds{Descriptors: []mp4.Descriptor{
			{Tag: mp4.ESDescrTag, Size: 3 + (5 + 13 + 5 + 2) + (5 + 1), ESDescriptor: &mp4.ESDescriptor{ESID: 2}},
			{Tag: mp4.DecoderConfigDescrTag, Size: 13 + 5 + 2, DecoderConfigDescriptor: &mp4.DecoderConfigDescriptor{
				ObjectTypeIndication: mpeg4Audio, StreamType: audioStream, Reserved: true,
			}},
			{Tag: mp4.DecSpecificInfoTag, Size: 2, Data: config.data},
			{Tag: mp4.SLConfigDescrTag, Size: 1, Data: []byte{2}},
		}})),
	}, nil
}
