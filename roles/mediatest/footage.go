package mediatest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"image/color"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Every camera file has the same frames at 25 fps, and a beep during two of them. Its shot begins late in
// a long group of pictures, and ends with the last frame.
const (
	FootageFrames = 140
	FootageIn     = 132
	FootageBeep   = 135
	sonyTimecode  = "14:09:42:10"
)

// Footage describes a file as a camera or a recorder writes it.
type Footage struct {
	Name    string
	args    []string // for the encoders
	filter  string
	tracks  []string                 // of audio, in which "b" is a channel with the beep and "0" a silent one; default one "b"
	late    int                      // frames of sound before the first picture
	Lost    int                      // frames at the start that can't be decoded
	patch   func(file []byte) []byte // makes what ffmpeg can't write
	Comment string                   // what the export says about it
}

// CameraFiles returns at least two files for each way in which footage differs from a generated take.
func CameraFiles() []Footage {
	words := strings.Fields
	fields := func(order string) string {
		return "tpad=stop=1:stop_mode=clone,fps=50,trim=start_frame=1,setpts=PTS-STARTPTS,fps=50,tinterlace=interleave_" + order
	}
	return []Footage{
		// Some frames are one tick longer or shorter, so the measured rate isn't a standard one.
		{Name: "phone.mov", Comment: "variable or unusual", filter: "settb=1/600,setpts=N*24+floor(N/35)", args: words("-fps_mode passthrough -enc_time_base 1/600 -video_track_timescale 600")},
		{Name: "screen.mkv", Comment: "variable or unusual", filter: "settb=1/1000,setpts=N*40-floor(N/20)", args: words("-fps_mode passthrough -enc_time_base 1/1000 -c:a flac")},
		{Name: "late.mp4", late: 2},
		{Name: "late.mkv", late: 13, args: words("-c:a flac")},
		{Name: "sony.mp4", args: words("-f mov -timecode " + sonyTimecode), patch: moveTimecodeToDataTrack, Comment: "starts at " + sonyTimecode},
		{Name: "tagged.mp4", args: words("-write_tmcd 0 -movflags use_metadata_tags -metadata timecode=01:02:03:04"), Comment: "starts at 01:02:03:04"},
		{Name: "second track.mov", tracks: words("0 b"), Comment: "2 audio tracks"},
		{Name: "unknown codec.mov", tracks: words("0 b"), args: words("-c:a:0 pcm_s16le"), Comment: "2 audio tracks", patch: func(file []byte) []byte {
			return bytes.Replace(file, []byte("sowt"), []byte("zzzz"), 1)
		}},
		{Name: "corrupt track.mp4", tracks: words("b 0"), args: words("-bsf:a:1 noise=amount=1"), Comment: "2 audio tracks"},
		{Name: "twelve channels.mov", tracks: words("0|0|0|0|0|0|0|0|0|0|0|b"), args: words("-c:a pcm_s16le"), Comment: "12 audio channels"},
		{Name: "interlaced.mp4", filter: fields("top,setfield=tff"), args: words("-flags +ildct+ilme")},
		{Name: "camcorder.MTS", filter: fields("bottom,setfield=bff"), args: words("-flags +ildct+ilme -c:a ac3 -f mpegts -mpegts_m2ts_mode 1 -g 70")},
		{Name: "recording.ts", args: words("-c:v mpeg2video -q:v 2 -g 15 -sc_threshold 1000000000"), Lost: 15, patch: func(file []byte) []byte { return file[5*188:] }},
		{Name: "camera.mxf", tracks: words("0 0 b"), args: words("-c:v mpeg2video -q:v 2 -bf 2 -pix_fmt yuv422p -timecode 10:00:00:00"), Comment: "3 audio tracks"},
		{Name: "h264.mxf", filter: fields("top,setfield=tff"), args: words("-flags +ildct+ilme -g 12")},
		{Name: "camera.avi", args: words("-c:v mpeg4 -q:v 2 -bf 2 -c:a pcm_s16le")},
		{Name: "prores.mov", args: words("-c:v prores -c:a pcm_s24le")},
	}
}

// Interlaced reports whether each frame has two fields, of which the second shows the next number.
func (f Footage) Interlaced() bool { return strings.Contains(f.filter, "tinterlace") }

// Encode returns the file, whose first frame shows the number first.
func (f Footage) Encode(t testing.TB, first int, fill color.RGBA) []byte {
	t.Helper()
	clip := Clip{Rate: "25", Frames: FootageFrames, First: first, Width: 192, Height: 128, Colour: fill, BT709: true, Filter: f.filter, Ext: filepath.Ext(f.Name)}
	if f.Name == "camera.avi" { // which has no colour tags
		clip.BT709 = false
	}
	if f.late > 0 {
		clip.Filter, clip.Args = fmt.Sprintf("setpts=PTS+%d,fps=25", f.late), []string{"-fps_mode", "passthrough"}
	}
	if f.tracks == nil {
		f.tracks = []string{"b"}
	}
	beep := fmt.Sprintf("if(between(t*25,%d,%[1]d+2),sin(6000*t)/2)", FootageBeep+f.late)
	var sources []string
	clip.Args = append(clip.Args, "-map", "0:v")
	for i, track := range f.tracks {
		sources = append(sources, fmt.Sprintf("aevalsrc='%s':s=48000:d=%g[a%d]", strings.ReplaceAll(track, "b", beep), float64(FootageFrames+f.late)/25, i))
		clip.Args = append(clip.Args, "-map", fmt.Sprintf("[a%d]", i))
	}
	clip.Args = slices.Concat(clip.Args, []string{"-filter_complex", strings.Join(sources, ";")}, f.args)
	if f.patch != nil {
		return f.patch(clip.Bytes(t))
	}
	return clip.Bytes(t)
}

// moveTimecodeToDataTrack turns a file's last track, which has its timecode, into Sony's rtmd track.
func moveTimecodeToDataTrack(file []byte) []byte {
	const sampleSize = 32
	track := file[bytes.LastIndex(file, []byte("trak")):]
	field := func(box string, offset int) []byte { return track[bytes.Index(track, []byte(box))+offset:] }
	copy(field("hdlr", 12), "meta")
	copy(field("stsd", 16), "rtmd")
	binary.BigEndian.PutUint32(field("stsz", 8), sampleSize)
	binary.BigEndian.PutUint32(field("stco", 12), uint32(len(file)+8))
	file = bytes.Replace(file, []byte("tref"), []byte("free"), 1)
	sample := make([]byte, sampleSize)
	copy(sample[13:], []byte{14, 9, 42, 0, 10})
	return slices.Concat(file, []byte{0, 0, 0, 8 + sampleSize}, []byte("mdat"), sample)
}
