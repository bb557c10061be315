package events_test

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/events"
)

func TestFrameLayouts(t *testing.T) {
	for _, c := range []struct {
		name string
		f    events.Frame
		want string
	}{
		{"preview", events.NewPreview(events.FormatPNG, []byte("PIC")), "\x00\x00\x00\x01\x00\x00\x00\x02PIC"},
		{"text", events.NewText("12:3", "half"), "\x00\x00\x00\x03\x00\x00\x00\x0412:3half"},
		{
			"metadata", events.NewPreviewMetadata(events.PreviewMeta{NodeID: "3", PromptID: "p", DisplayNodeID: "3", RealNodeID: "3"}, []byte("PIC")),
			"\x00\x00\x00\x04\x00\x00\x00\x7c" + `{"node_id":"3","prompt_id":"p","display_node_id":"3","parent_node_id":null,"real_node_id":"3","image_type":"image/jpeg"}` + "PIC",
		},
	} {
		if c.name == "metadata" {
			c.want = c.want[:7] + string(rune(len(c.f.Meta))) + c.want[8:]
		}
		if got := string(c.f.Raw); got != c.want {
			t.Errorf("%s: got\n%q want\n%q", c.name, got, c.want)
		}
		back, err := events.ParseFrame(c.f.Raw)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(back.Encode(), c.f.Raw) || !bytes.Equal(back.Payload, c.f.Payload) {
			t.Errorf("%s: read back as %+v", c.name, back)
		}
	}
}

func TestFrameWithPromptIDCountsAnew(t *testing.T) {
	f := events.NewPreviewMetadata(events.PreviewMeta{NodeID: "3", PromptID: "short", ImageType: "image/png"}, []byte("PICTURE"))
	long := "8c7d0c0e-5a5f-4a56-8e0c-6f1b6a3f0a11"
	got, err := f.WithPromptID(long)
	if err != nil {
		t.Fatal(err)
	}
	back, err := events.ParseFrame(got.Raw)
	if err != nil {
		t.Fatal(err)
	}
	if id, _ := back.PromptID(); id != long {
		t.Errorf("prompt id %q", id)
	}
	if string(back.Payload) != "PICTURE" {
		t.Errorf("picture is %q", back.Payload)
	}
	old, err := events.ParseFrame(back.Downgrade().Raw)
	if err != nil {
		t.Fatal(err)
	}
	if old.Event != events.EventPreview || old.Format != events.FormatPNG || string(old.Payload) != "PICTURE" {
		t.Errorf("downgraded to %+v", old)
	}
	if node, _ := back.NodeID(); node != "3" {
		t.Errorf("node %q", node)
	}
}

func TestUnknownFramesStay(t *testing.T) {
	for _, raw := range []string{"\x00\x00\x00\x64", "\x00\x00\x01\x00abc", "\x00\x00\x00\x02xyz"} {
		f, err := events.ParseFrame([]byte(raw))
		if err != nil {
			t.Fatal(err)
		}
		g, err := f.WithPromptID("p")
		if err != nil {
			t.Fatal(err)
		}
		if string(g.Downgrade().Raw) != raw || string(g.Encode()) != raw {
			t.Errorf("%q became %q", raw, g.Raw)
		}
	}
}

func TestBrokenFramesAreRefused(t *testing.T) {
	for _, raw := range []string{"", "abc", "\x00\x00\x00\x01\x00", "\x00\x00\x00\x03\xff\xff\xff\xff", "\x00\x00\x00\x04\x00\x00\x00\x02{", "\x00\x00\x00\x04\x00\x00\x00\x02[[x"} {
		if _, err := events.ParseFrame([]byte(raw)); err == nil {
			t.Errorf("%q was accepted", raw)
		}
	}
}

func FuzzParseFrame(f *testing.F) {
	f.Add(events.NewPreview(events.FormatJPEG, []byte("x")).Raw)
	f.Add(events.NewText("1", "x").Raw)
	f.Add(events.NewPreviewMetadata(events.PreviewMeta{PromptID: "p"}, []byte("x")).Raw)
	f.Add([]byte("\x00\x00\x00\x63zzz"))
	f.Add([]byte("\x00\x00\x00\x04\xff\xff\xff\xff{}"))                                            // 4 GiB of words are announced
	f.Add([]byte("\x00\x00\x00\x04\x00\x00\x00\x16{\"prompt_id\":\"another's\"}PIC"))              // somebody else's job
	f.Add([]byte("\x00\x00\x00\x01\x00\x00\x00\x09the picture of a notice that nobody asked for")) // a kind that is none
	f.Fuzz(func(t *testing.T, raw []byte) {
		frame, err := events.ParseFrame(raw)
		if err != nil {
			return
		}
		if !bytes.Equal(frame.Encode(), raw) {
			t.Errorf("%q encodes as %q", raw, frame.Encode())
		}
		other, err := frame.WithPromptID("another")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := events.ParseFrame(other.Raw); err != nil {
			t.Errorf("rewritten frame cannot be read: %v", err)
		}
		if _, err := events.ParseFrame(other.Downgrade().Raw); err != nil {
			t.Errorf("downgraded frame cannot be read: %v", err)
		}
	})
}

func TestBothLayoutsOfTextAreToldApart(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	text := func() string {
		const letters = "\t\n 19:aZé"
		out := make([]byte, random.IntN(12))
		for i := range out {
			out[i] = letters[random.IntN(len(letters))]
		}
		return string(out)
	}
	for range 2000 {
		prompt, short := text(), events.NewText(text(), text())
		if got := short.SplitTextPrompt(); got.Prompt != "" || !bytes.Equal(got.Raw, short.Raw) {
			t.Fatalf("%q became %+v", short.Raw, got)
		}
		if got := events.NewText(prompt, string(short.Raw[4:])).SplitTextPrompt(); got.Prompt != prompt || !bytes.Equal(got.Raw, short.Raw) {
			t.Fatalf("%q of prompt %q became %+v", short.Raw, prompt, got)
		}
	}
}
