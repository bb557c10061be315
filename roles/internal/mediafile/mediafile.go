// Package mediafile describes an image, video or audio file from its content, without decoding
// it, and holds the one reader of each container's structure.
//
// MP4, QuickTime, Matroska, WebM, PNG, WebP and GIF are described in full. Of other known formats
// only the kind is given, and of a photo also its size and orientation. Files are untrusted: reads and memory
// are bounded whatever they contain.
package mediafile

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"strings"
)

// Kind says what a file holds.
type Kind string

// The kinds.
const (
	KindImage     Kind = "image"
	KindAnimation Kind = "animation" // a PNG, WebP or GIF with several frames
	KindVideo     Kind = "video"
	KindAudio     Kind = "audio"
)

// Description describes a file's first video track or image, and its first audio track. A zero
// field is absent from the file or unknown.
type Description struct {
	Kind   Kind   `json:"kind,omitempty"`
	Format string `json:"format,omitempty"` // the container: "mp4" includes QuickTime, and "matroska" WebM
	Codec  string `json:"codec,omitempty"`  // as the container names it, such as "avc1" or "V_VP9"

	Width       int      `json:"width,omitempty"` // as stored; see DisplaySize
	Height      int      `json:"height,omitempty"`
	PixelAspect Fraction `json:"pixel_aspect,omitzero"` // zero for square pixels
	Rotation    int      `json:"rotation,omitempty"`    // 0, 90, 180 or 270 degrees clockwise, to be applied for display
	Bits        int      `json:"bits,omitempty"`        // per sample of a PNG
	Colour      Colour   `json:"colour,omitzero"`
	Alpha       bool     `json:"alpha,omitempty"`

	// Of a still image; see NeedsConversion.
	Orientation int  `json:"-"` // as in EXIF, where it may also mirror; Rotation follows it
	HasProfile  bool `json:"-"` // an ICC profile

	// UntaggedBT601 marks video that ComfyUI encoded without colour tags: Save WEBM, and Save Video in
	// 0.29. Its matrix is BT.601, whereas players and editors assume BT.709 for HD.
	UntaggedBT601 bool `json:"untagged_bt601,omitempty"`

	Frames   int64    `json:"frames,omitempty"`   // 0 for a still image
	Seconds  float64  `json:"seconds,omitempty"`  // of the frames; the audio may be longer
	Start    float64  `json:"start,omitempty"`    // the first frame's time in seconds, if it is noticeably late
	Rate     Fraction `json:"rate,omitzero"`      // frames per second; the average if Variable
	Variable bool     `json:"variable,omitempty"` // the frames differ in duration
	Timecode Timecode `json:"timecode,omitzero"`  // of the first frame

	// Truncated marks a file that ends before its header says, and so may lack some of its Frames.
	// Matroska and MPEG-TS are measured by their content instead.
	Truncated bool `json:"-"`

	Audio       Audio `json:"audio,omitzero"`
	AudioTracks int   `json:"-"`

	// For making proxies and previews.
	WebCodec bool     `json:"-"` // H.264, VP8 or VP9, with 8 bits and 4:2:0 chroma, which all browsers play
	PeakRate Fraction `json:"-"` // of an animation, or if Variable: the rate of its shortest frame
}

// Colour holds a file's colour tags as ITU-T H.273 code points, where 1 is BT.709. A tag that is
// missing or says "unspecified" is 0. So is the matrix of RGB.
type Colour struct {
	Primaries int  `json:"primaries,omitempty"`
	Transfer  int  `json:"transfer,omitempty"`
	Matrix    int  `json:"matrix,omitempty"`
	FullRange bool `json:"full_range,omitempty"`
}

// Audio describes an audio track.
type Audio struct {
	Codec      string  `json:"codec,omitempty"`
	Channels   int     `json:"channels,omitempty"`
	SampleRate int     `json:"sample_rate,omitempty"`
	Seconds    float64 `json:"seconds,omitempty"` // in Matroska, accurate to one packet
}

// DisplaySize returns the size after the pixel aspect and the rotation are applied.
func (d *Description) DisplaySize() (width, height int) {
	width, height = d.Width, d.Height
	if d.PixelAspect.Den > 0 {
		width = int(math.Round(float64(width) * d.PixelAspect.Float()))
	}
	if d.Rotation%180 != 0 {
		return height, width
	}
	return width, height
}

// ErrUnreadable is returned for a file that is corrupt, too complex or of an unknown format.
var ErrUnreadable = errors.New("not a readable media file")

// Limits of what counts as a clip.
const (
	maxRate    = 1000
	maxSeconds = 7 * 24 * 3600
	maxSide    = 1 << 20 // pixels
	maxTracks  = 64
)

// minLateFrames is the least delay of a first frame that is reported. Audio codecs cause shorter ones.
const minLateFrames = 0.25

// maxReads bounds the reads of one file. It allows for about three hours of Matroska with audio.
const maxReads = 1_000_000

// formats are recognised by their first bytes, in which "?" matches any byte. The first match counts.
var formats = []struct {
	magic, name string
	kind        Kind // if there is no reader
	read        func(*source) Description
}{
	{PNGSignature, "png", "", readPNG},
	{"RIFF????WEBP", "webp", "", readWebP},
	{"GIF8?a", "gif", "", readGIF},
	{"\xff\xd8\xff", "jpeg", "", readJPEG},
	{"\x1a\x45\xdf\xa3", "matroska", "", readMatroska},
	{"????ftypavif", "avif", "", readHEIF},
	{"????ftypavis", "avif", KindImage, nil}, // animated
	{"????ftyphei?", "heif", "", readHEIF},
	{"????ftypmif1", "heif", "", readHEIF},
	{"????ftyp", "mp4", "", readMP4},
	{"II*\x00", "tiff", KindImage, nil},
	{"MM\x00*", "tiff", KindImage, nil},
	{"v/1\x01", "exr", KindImage, nil},
	{"SDPX", "dpx", KindImage, nil},
	{"XPDS", "dpx", KindImage, nil},
	{"RIFF????AVI ", "avi", "", readAVI},
	{"\x06\x0e\x2b\x34\x02\x05\x01\x01", "mxf", "", readMXF},
	{"RIFF????WAVE", "wav", KindAudio, nil},
	{"FORM????AIF?", "aiff", KindAudio, nil},
	{"caff\x00\x01", "caf", KindAudio, nil},
	{"fLaC", "flac", KindAudio, nil},
	{"ID3", "mp3", KindAudio, nil},
	{"OggS" + strings.Repeat("?", 24) + "OpusHead", "ogg", KindAudio, nil},
	{"OggS" + strings.Repeat("?", 24) + "\x01vorbis", "ogg", KindAudio, nil},
	{strings.Repeat("G"+strings.Repeat("?", 187), 4), "ts", KindVideo, nil},
	{strings.Repeat("????G"+strings.Repeat("?", 187), 4), "ts", KindVideo, nil}, // camcorders add a time to each packet
	{"", "mp4", "", readMP4},                                                    // older QuickTime files start with any box
}

func readAVI(s *source) Description {
	d := Description{Kind: KindVideo}
	for chunk, err := range RIFFChunks(s, s.size) {
		if d.Truncated = err != nil; chunk.Size == 0 { // Cameras pad a file with zeros.
			break
		}
	}
	return d
}

// readMXF finds the footer's offset in the header partition pack (SMPTE 377-1), after a length in BER.
func readMXF(s *source) Description {
	pack := s.read(16, 48)
	length := max(0, pack.number(0, 1)-0x80)
	return Description{Kind: KindVideo, Truncated: pack.number(1+int(length)+24, 8) >= s.size}
}

// Describe inspects a file of the given size. Errors other than ErrUnreadable come from ctx or from
// reading, and say nothing about the content.
func Describe(ctx context.Context, file io.ReaderAt, size int64) (Description, error) {
	return describeSource(&source{ctx: ctx, file: io.NewSectionReader(file, 0, size), size: size})
}

// DescribeHeader is like Describe, but leaves out the timing of a Matroska file, which takes a read for
// every block. The result is enough for WithColourTags.
func DescribeHeader(ctx context.Context, file io.ReaderAt, size int64) (Description, error) {
	return describeSource(&source{ctx: ctx, file: io.NewSectionReader(file, 0, size), size: size, headerOnly: true})
}

func describeSource(s *source) (Description, error) {
	head := s.read(0, 4*192)
	var d Description
	for _, f := range formats {
		if !head.matches(f.magic) {
			continue
		}
		if d.Kind = f.kind; f.read != nil {
			d = f.read(s)
		}
		d.Format = f.name
		break
	}
	if s.err != nil || !d.Valid() {
		return Description{}, cmp.Or(s.err, ErrUnreadable)
	}
	if !(d.Audio.Seconds > 0 && d.Audio.Seconds <= maxSeconds) {
		d.Audio.Seconds = 0
	}
	if !(d.Start*d.Rate.Float() >= minLateFrames && d.Start <= maxSeconds) {
		d.Start = 0
	}
	return d, nil
}

// Valid reports whether d is within the limits of what counts as a clip. NaN is not.
func (d *Description) Valid() bool {
	rate := d.Rate.Float()
	timed := d.Frames > 0 && d.Seconds > 0 && d.Seconds <= maxSeconds && rate > 0 && rate <= maxRate
	return d.Kind != "" && (timed || d.Frames == 0) && d.Width <= maxSide && d.Height <= maxSide
}

// newColour takes H.273 code points.
func newColour(primaries, transfer, matrix uint64, fullRange bool) Colour {
	specified := func(code uint64) int {
		if code == 2 || code > math.MaxUint8 {
			return 0
		}
		return int(code)
	}
	return Colour{specified(primaries), specified(transfer), specified(matrix), fullRange}
}

// pixelAspect returns zero for pixels that are square, or too narrow or wide to be real.
func pixelAspect(width, height float64) Fraction {
	if ratio := width / height; ratio >= 0.1 && ratio <= 10 && ratio != 1 {
		return fractionOf(ratio)
	}
	return Fraction{}
}

// quarterTurns rounds an angle to 0, 90, 180 or 270 degrees.
func quarterTurns(degrees float64) int {
	if !(math.Abs(degrees) <= 360) {
		return 0
	}
	return (int(math.Round(degrees/90)) + 4) % 4 * 90
}

// source is a file with a budget of reads. After the first failure, every read fails.
type source struct {
	ctx   context.Context
	file  io.ReaderAt
	size  int64
	reads int
	err   error

	headerOnly bool   // see DescribeHeader
	profile    []Part // where a still image's ICC profile was found
}

// ReadAt implements io.ReaderAt.
func (s *source) ReadAt(p []byte, at int64) (int, error) {
	s.reads++
	s.require(s.reads <= maxReads)
	if s.err = cmp.Or(s.err, s.ctx.Err()); s.err != nil {
		return 0, s.err
	}
	n, err := s.file.ReadAt(p, at)
	if err != nil && !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}

// require makes the file unreadable unless a limit is kept.
func (s *source) require(withinLimit bool) bool {
	if !withinLimit && s.err == nil {
		s.err = ErrUnreadable
	}
	return s.err == nil
}

// read returns up to n bytes.
func (s *source) read(at, n int64) fields {
	data := make([]byte, max(0, min(n, s.size-at)))
	got, _ := s.ReadAt(data, at) // a failure is kept in s.err
	return data[:got]
}

// body returns up to n bytes from the start of a part's content.
func (s *source) body(p Part, n int64) fields { return s.read(p.Body, min(n, p.Size)) }
