package video

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/abema/go-mp4"
)

// track is one stream of samples of equal duration, stored as a single chunk.
type track struct {
	handler        string // "vide" or "soun"
	header, format box
	width, height  int
	timescale      int // units per second
	sampleDuration int // in those units
	samples        [][]byte
	keyFrames      []uint32 // sample numbers from 1; nil means all
}

func (t track) duration() int    { return len(t.samples) * t.sampleDuration }
func (t track) seconds() float64 { return float64(t.duration()) / float64(t.timescale) }
func (t track) millis() uint32   { return uint32(math.Round(t.seconds() * 1000)) }

// mux writes the container. The first track is the longest.
func mux(tracks []track, tags []Tag) ([]byte, error) {
	var out bytes.Buffer
	fileType := rawBox("ftyp", []byte("isom\x00\x00\x02\x00isomiso2avc1mp41"))
	if err := fileType.write(&out); err != nil {
		return nil, err
	}
	movie := newBox(&mp4.Mvhd{
		Timescale: 1000, DurationV0: tracks[0].millis(), Rate: 1 << 16, Volume: 1 << 8, Matrix: identity(), NextTrackID: uint32(len(tracks) + 1),
	})
	index := container("moov", movie)
	for i, t := range tracks {
		index.children = append(index.children, t.describe(i+1, out.Len()+boxHeaderSize))
		if err := rawBox("mdat", t.samples...).write(&out); err != nil {
			return nil, err
		}
	}
	if len(tags) > 0 {
		index.children = append(index.children, metadata(tags))
	}
	if err := index.write(&out); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// describe returns the trak box of a track whose samples start at offset.
func (t track) describe(id, offset int) box {
	const enabledInMovie, selfContained = 3, 1
	count := uint32(len(t.samples))
	sizes := make([]uint32, count)
	for i, sample := range t.samples {
		sizes[i] = uint32(len(sample))
	}
	table := container("stbl",
		newBox(&mp4.Stsd{EntryCount: 1}, t.format),
		newBox(&mp4.Stts{EntryCount: 1, Entries: []mp4.SttsEntry{{SampleCount: count, SampleDelta: uint32(t.sampleDuration)}}}),
		newBox(&mp4.Stsc{EntryCount: 1, Entries: []mp4.StscEntry{{FirstChunk: 1, SamplesPerChunk: count, SampleDescriptionIndex: 1}}}),
		newBox(&mp4.Stsz{SampleCount: count, EntrySize: sizes}),
		newBox(&mp4.Stco{EntryCount: 1, ChunkOffset: []uint32{uint32(offset)}}),
	)
	if t.keyFrames != nil {
		table.children = append(table.children, newBox(&mp4.Stss{EntryCount: uint32(len(t.keyFrames)), SampleNumber: t.keyFrames}))
	}
	header := &mp4.Tkhd{
		FullBox: flags(enabledInMovie), TrackID: uint32(id), DurationV0: t.millis(), Matrix: identity(),
		Width: uint32(t.width) << 16, Height: uint32(t.height) << 16,
	}
	if t.handler == "soun" {
		header.Volume = 1 << 8
	}
	return container("trak", newBox(header), container("mdia",
		newBox(&mp4.Mdhd{Timescale: uint32(t.timescale), DurationV0: uint32(t.duration()), Language: [3]byte{'u' - 0x60, 'n' - 0x60, 'd' - 0x60}}),
		handler(t.handler),
		container("minf", t.header, container("dinf", newBox(&mp4.Dref{EntryCount: 1}, newBox(&mp4.Url{FullBox: flags(selfContained)}))), table),
	))
}

// metadata stores tags as ffmpeg's use_metadata_tags does. ComfyUI's frontend reads the workflow from them.
func metadata(tags []Tag) box {
	const utf8Text, anyLocale = 1, 0
	keys := rawBox("keys", bigEndian(0), bigEndian(len(tags)))
	values := container("ilst")
	for i, tag := range tags {
		keys.children = append(keys.children, rawBox("mdta", []byte(tag.Key)))
		values.children = append(values.children, container(string(bigEndian(i+1)), rawBox("data", bigEndian(utf8Text), bigEndian(anyLocale), tag.Value)))
	}
	return container("udta", newBox(&mp4.Meta{}, handler("mdta"), keys, values))
}

const boxHeaderSize = 8

// box is a node of the container. Its payload is either fields or raw.
type box struct {
	kind     mp4.BoxType
	fields   mp4.IImmutableBox
	raw      []byte
	children []box
}

func newBox(fields mp4.IImmutableBox, children ...box) box {
	return box{kind: fields.GetType(), fields: fields, children: children}
}

func container(kind string, children ...box) box {
	return box{kind: mp4.StrToBoxType(kind), children: children}
}

func rawBox(kind string, parts ...[]byte) box {
	return box{kind: mp4.StrToBoxType(kind), raw: slices.Concat(parts...)}
}

func (b box) write(out *bytes.Buffer) error {
	start := out.Len()
	out.Write(bigEndian(0)) // the size, set below
	out.Write(b.kind[:])
	out.Write(b.raw)
	if b.fields != nil {
		if _, err := mp4.Marshal(out, b.fields, mp4.Context{}); err != nil {
			return fmt.Errorf("MP4 %s box: %w", b.kind, err)
		}
	}
	for _, child := range b.children {
		if err := child.write(out); err != nil {
			return err
		}
	}
	copy(out.Bytes()[start:], bigEndian(out.Len()-start))
	return nil
}

func bigEndian(n int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(n)) }

func flags(low byte) mp4.FullBox { return mp4.FullBox{Flags: [3]byte{0, 0, low}} }

func identity() [9]int32 { return [9]int32{0: 1 << 16, 4: 1 << 16, 8: 1 << 30} }

func handler(kind string) box { return newBox(&mp4.Hdlr{HandlerType: [4]byte([]byte(kind))}) }

func sampleEntry(kind mp4.BoxType) mp4.SampleEntry {
	return mp4.SampleEntry{AnyTypeBox: mp4.AnyTypeBox{Type: kind}, DataReferenceIndex: 1}
}
