//go:build browser

package browser_test

import (
	"encoding/base64"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// giveCutFile sends a file to an element in a drop, paste or change event. A drop is at its top left corner.
func giveCutFile(p *browser.Page, event, selector, name string, content []byte) {
	p.Text(fmt.Sprintf(`((type, target, name, content) => {
		const data = new DataTransfer(), { x, y } = target.getBoundingClientRect();
		data.items.add(new File([Uint8Array.from(atob(content), (c) => c.charCodeAt(0))], name));
		if (type === "change") target.files = data.files;
		const Kind = { drop: DragEvent, paste: ClipboardEvent, change: Event }[type];
		return String(target.dispatchEvent(new Kind(type, { bubbles: true, dataTransfer: data, clipboardData: data, clientX: x, clientY: y })));
	})(%q, document.querySelector(%q), %q, %q)`, event, selector, name, base64.StdEncoding.EncodeToString(content)))
}

// ignoreVolume imitates iOS, and records the peaks of the signal that Web Audio sends to the speakers.
const ignoreVolume = `(() => {
	document.querySelector(".stage audio").volume = 1;
	Object.defineProperty(HTMLMediaElement.prototype, "volume", { get: () => 1, set() {} });
	window.peaks = [];
	const connect = AudioNode.prototype.connect;
	AudioNode.prototype.connect = function (to) {
		if (to === this.context.destination) {
			const analyser = connect.call(this, new AnalyserNode(this.context)), signal = new Float32Array(2048);
			setInterval(() => (analyser.getFloatTimeDomainData(signal), peaks.push(Math.max(...signal))), 20);
		}
		return connect.call(this, to);
	};
	return "";
})()`

func TestCutTakesDroppedAndPastedFiles(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{})
	awaitCut(t, p, ann, "a.mp4 0-24 0+24")
	giveCutFile(p, "drop", ".clip", "b.mp4", mediatest.Clip{First: 100}.Bytes(t))
	giveCutFile(p, "drop", ".stage", "notes.txt", []byte("notes"))
	giveCutFile(p, "paste", "body", "a.mp4", mediatest.Clip{First: 200, Frames: 48}.Bytes(t))
	awaitCut(t, p, ann, "b.mp4 0-24 0+24", "a.mp4 0-24 24+24", "a (1).mp4 0-48 48+48")
	p.WaitText("a cut can only use video, images and audio")

	tone := mediatest.FFmpeg(t, nil, "-f", "lavfi", "-i", "aevalsrc=0.8*sin(2000*t):d=6", "-f", "mp3", "-")
	const soundtrack = `document.querySelector(".sound-name").textContent`
	giveCutFile(p, "change", ".bin [type=file]", "tide.mp3", tone)
	p.When(soundtrack + ` === "tide.mp3"`)
	giveCutFile(p, "drop", ".stage", "wind.aiff", aiff(t, tone))
	p.When(soundtrack + ` === "wind.aiff"`)
	p.When(`(({ src, duration }) => src.includes("wind.aiff") && Math.abs(duration - 6) < 0.2)(document.querySelector(".stage audio"))`)
	everywhere(t, p, "cut-files")
	p.Click("^Dismiss$")
	p.When(`!document.querySelector(".tracks li")`)
	p.ClickOn("[data-cut=undo]", 1)
	p.When(soundtrack + ` === "tide.mp3"`)

	t.Run("level and fade where volume is ignored", func(t *testing.T) {
		p := p.In(t)
		setCutField(p, "soundtrack-level", "-6")
		setCutField(p, "soundtrack-fade_out", "2")
		p.Reload()
		awaitCutFrame(t, p, 0, 100)
		p.Text(ignoreVolume)
		p.Type(" ")
		p.When(`document.querySelector(".stage").dataset.frame === "95"`)
		if p.Text(`String(Math.abs(Math.max(...peaks) - 0.4) < 0.06 && peaks.findLast((peak) => peak > 0) < 0.3)`) != "true" {
			t.Errorf("want peaks of 0.4 that fade, got %s", p.Text(`peaks.map((peak) => peak.toFixed(2)).join(" ")`))
		}
	})
}

// aiff converts audio to a format that Chromium can't play.
func aiff(t *testing.T, audio []byte) []byte {
	path := filepath.Join(t.TempDir(), "audio.aiff")
	mediatest.FFmpeg(t, audio, "-i", "-", path)
	return []byte(fileText(t, path))
}

func TestSavedCutIsOfferedToFillTheFrame(t *testing.T) {
	t.Parallel()
	p, ann := openCutOf(t, mediatest.Clip{Width: 416, Height: 224})
	awaitFit := func(fit string) {
		p.When(`document.querySelector(".editor")?.dataset.state === "saved" && !document.querySelector(".clip .mismatch") &&
			[...document.querySelectorAll("[data-front] video")].some((video) => getComputedStyle(video).objectFit === "` + fit + `")`)
	}
	awaitFit("cover")
	var saved struct {
		Revision string
		Clips    []map[string]any
	}
	ann.JSON(t, "GET", "/workshop/cut", nil, &saved)
	saved.Clips[0]["fill"] = false
	ann.JSON(t, "POST", "/workshop/cut", map[string]any{"revision": saved.Revision, "clips": saved.Clips, "offered": []string{"fill"}}, nil)
	for _, control := range []string{"update", "undo", "update"} {
		if control == "update" {
			p.Reload()
			awaitFit("contain")
			p.ClickOn("[data-cut=updates]", 1)
			p.WaitText("Thin black bars")
			look(t, p, "cut-fill-offer")
		}
		p.ClickOn("[data-cut="+control+"]", 1)
		awaitFit(map[string]string{"update": "cover", "undo": "contain"}[control])
	}
	p.Reload()
	awaitFit("cover")
}
