//go:build e2e

package gateway_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gateway/internal/cut"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// Every camera file has the same frames at 25 fps, and a beep during two of them. Its shot begins late in
// a long group of pictures, and ends with the last frame.
const (
	footageFrames = 140
	footageIn     = 132
	footageBeep   = 135
	sonyTimecode  = "14:09:42:10"
)

type footage struct {
	name    string
	args    []string // for the encoders
	filter  string
	tracks  []string                 // of audio, in which "b" is a channel with the beep and "0" a silent one; default one "b"
	late    int                      // frames of sound before the first picture
	lost    int                      // frames at the start that can't be decoded
	patch   func(file []byte) []byte // makes what ffmpeg can't write
	comment string                   // what the export says about it
}

func cameraFiles() []footage {
	words := strings.Fields
	// The second field of each frame shows the next number.
	fields := func(order string) string {
		return "tpad=stop=1:stop_mode=clone,fps=50,trim=start_frame=1,setpts=PTS-STARTPTS,fps=50,tinterlace=interleave_" + order
	}
	return []footage{
		{name: "late.mp4", late: 2},
		{name: "late.mkv", late: 13, args: words("-c:a flac")},
		{name: "sony.mp4", args: words("-f mov -timecode " + sonyTimecode), patch: moveTimecodeToDataTrack, comment: "starts at " + sonyTimecode},
		{name: "tagged.mp4", args: words("-write_tmcd 0 -movflags use_metadata_tags -metadata timecode=01:02:03:04"), comment: "starts at 01:02:03:04"},
		{name: "second track.mov", tracks: words("0 b"), comment: "2 audio tracks"},
		{name: "unknown codec.mov", tracks: words("0 b"), args: words("-c:a:0 pcm_s16le"), comment: "2 audio tracks", patch: func(file []byte) []byte {
			return bytes.Replace(file, []byte("sowt"), []byte("zzzz"), 1)
		}},
		{name: "corrupt track.mp4", tracks: words("b 0"), args: words("-bsf:a:1 noise=amount=1"), comment: "2 audio tracks"},
		{name: "twelve channels.mov", tracks: words("0|0|0|0|0|0|0|0|0|0|0|b"), args: words("-c:a pcm_s16le"), comment: "12 audio channels"},
		{name: "interlaced.mp4", filter: fields("top,setfield=tff"), args: words("-flags +ildct+ilme")},
		{name: "camcorder.MTS", filter: fields("bottom,setfield=bff"), args: words("-flags +ildct+ilme -c:a ac3 -f mpegts -mpegts_m2ts_mode 1 -g 70")},
		{name: "recording.ts", args: words("-c:v mpeg2video -q:v 2 -g 15 -sc_threshold 1000000000"), lost: 15, patch: func(file []byte) []byte { return file[5*188:] }},
		{name: "camera.mxf", tracks: words("0 0 b"), args: words("-c:v mpeg2video -q:v 2 -bf 2 -pix_fmt yuv422p -timecode 10:00:00:00"), comment: "3 audio tracks"},
		{name: "h264.mxf", filter: fields("top,setfield=tff"), args: words("-flags +ildct+ilme -g 12")},
		{name: "camera.avi", args: words("-c:v mpeg4 -q:v 2 -bf 2 -c:a pcm_s16le")},
		{name: "prores.mov", args: words("-c:v prores -c:a pcm_s24le")},
	}
}

func (f footage) encode(t *testing.T, first int) []byte {
	clip := mediatest.Clip{Rate: "25", Frames: footageFrames, First: first, Width: 192, Height: 128, BT709: true, Filter: f.filter, Ext: filepath.Ext(f.name)}
	if f.name == "camera.avi" { // which has no colour tags
		clip.BT709 = false
	}
	if f.late > 0 {
		clip.Filter, clip.Args = fmt.Sprintf("setpts=PTS+%d,fps=25", f.late), []string{"-fps_mode", "passthrough"}
	}
	if f.tracks == nil {
		f.tracks = []string{"b"}
	}
	beep := fmt.Sprintf("if(between(t*25,%d,%[1]d+2),sin(6000*t)/2)", footageBeep+f.late)
	var sources []string
	clip.Args = append(clip.Args, "-map", "0:v")
	for i, track := range f.tracks {
		sources = append(sources, fmt.Sprintf("aevalsrc='%s':s=48000:d=%g[a%d]", strings.ReplaceAll(track, "b", beep), float64(footageFrames+f.late)/25, i))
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

func TestCameraFilesHaveTheSameFramesEverywhere(t *testing.T) {
	w := openClass(t)
	all := cameraFiles()
	var trims []trim
	var want []int
	for n, f := range all {
		w.putUpload(f.name, string(f.encode(t, 1000*n)))
		trims = append(trims, trim{w.cutSource(f.name), int64(footageIn - f.lost), int64(footageFrames - f.lost)})
		var whole struct{ Frames int }
		if w.get(ann, "/workshop/cut/clips/"+trims[n].id).want(t, 200).json(t, &whole); whole.Frames != footageFrames-f.lost {
			t.Fatalf("%s has %d frames", f.name, whole.Frames)
		}
		for frame := footageIn; frame < footageFrames; frame++ {
			want = append(want, 1000*n+frame)
		}
	}
	w.saveTrims("Footage", trims...)
	w.dropCutFormat()

	for n, f := range all {
		for _, frame := range []int{footageIn - 1, footageFrames - 1} {
			var saved struct{ Value string }
			w.post(ann, "/workshop/frames", fmt.Sprintf(`{"upload":%q,"frame":%d}`, f.name, frame-f.lost)).want(t, 200).json(t, &saved)
			img := mediatest.PNG(t, []byte(w.get(ann, "/view?type=input&filename="+url.QueryEscape(saved.Value)).want(t, 200).body))
			if number, colour := mediatest.Number(img), mediatest.Colour(img); number != 1000*n+frame || mediatest.Distance(colour, mediatest.Orange) > 3 {
				t.Errorf("%s: extracted frame %d shows %d in %v", f.name, frame, number, colour)
			}
		}
	}

	movie := w.renderCut()
	if got := mediatest.Numbers(t, movie); !slices.Equal(got, want) {
		t.Errorf("the render has the frames\n%v, want\n%v", got, want)
	}
	const length, samplesPerFrame = footageFrames - footageIn, 48000 / 25
	pcm := mediatest.FFmpeg(t, nil, "-i", movie, "-ac", "1", "-f", "s8", "-")
	pixels := mediatest.FFmpeg(t, nil, "-i", movie, "-vf", "scale=flags=accurate_rnd+full_chroma_int,format=rgb24,crop=1:1:iw/2:ih*3/4", "-f", "rawvideo", "-")
	for n, f := range all {
		sound := pcm[n*length*samplesPerFrame:][:length*samplesPerFrame]
		onset := float64(slices.IndexFunc(sound, func(sample byte) bool { return int8(sample) > 10 })) / samplesPerFrame
		if off := onset - (footageBeep - footageIn); off < -1 || off > 1 {
			t.Errorf("%s: the beep is %.2f frames late", f.name, off)
		}
		colour, pixel := mediatest.Orange, pixels[3*n*length:]
		if colour.R, colour.G, colour.B = pixel[0], pixel[1], pixel[2]; mediatest.Distance(colour, mediatest.Orange) > 3 {
			t.Errorf("%s is rendered in %v", f.name, colour)
		}
	}

	var check struct{ Uncleaned, Notes []string }
	w.get(ann, editingZIP+"?check=1").want(t, 200).json(t, &check)
	if !slices.Equal(check.Uncleaned, []string{"camcorder.MTS", "recording.ts", "camera.mxf", "h264.mxf", "camera.avi"}) {
		t.Errorf("the export says that %q keep their metadata", check.Uncleaned)
	}
	zip := w.unzipped(ann, editingZIP)
	for _, f := range all {
		i := slices.IndexFunc(check.Notes, func(note string) bool { return strings.HasPrefix(note, f.name+": ") })
		if i < 0 && f.comment == "" {
			continue
		}
		if i < 0 || f.comment == "" || !strings.Contains(check.Notes[i], f.comment) || !strings.Contains(zip["Cut.edl"], f.comment) || !strings.Contains(zip["content.otio"], f.comment) {
			t.Errorf("%s: want %q in both timelines and in %q", f.name, f.comment, check.Notes)
		}
	}
	read := e2e.ReadTimeline(t, unpackFiles(t, zip)+"/content.otio")
	got := read.Numbers(t)
	for i := range got {
		if n := i / length; all[n].filter != "" { // An interlaced frame shows two numbers.
			got[i] = 1000*n + read.Frames[i].Frame
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("OpenTimelineIO finds the frames\n%v, want\n%v", got, want)
	}
	if edl := w.carried(ann, "")["Starred films.edl"]; !strings.Contains(edl, "14:09:47:17 14:09:48:00") {
		t.Errorf("the EDL that links the originals lacks the camera's timecode:\n%s", edl)
	}
}

// renderCut returns the path of ann's rendered cut.
func (w *world) renderCut() string {
	w.t.Helper()
	var status struct{ State, Error string }
	w.post(ann, "/workshop/cut/render", "{}").want(w.t, 200).json(w.t, &status)
	for poll := time.Tick(100 * time.Millisecond); status.State != "done"; <-poll {
		if w.get(ann, "/workshop/cut/render").want(w.t, 200).json(w.t, &status); status.State == "failed" {
			w.t.Fatal(status.Error)
		}
	}
	path := filepath.Join(w.t.TempDir(), "cut.mp4")
	movie := w.get(ann, "/view?filename=Footage.mp4&subfolder="+url.QueryEscape(cut.RenderFolder)).want(w.t, 200).body
	if err := os.WriteFile(path, []byte(movie), 0o600); err != nil {
		w.t.Fatal(err)
	}
	return path
}
