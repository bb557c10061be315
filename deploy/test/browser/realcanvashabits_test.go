//go:build real

package browser_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

const (
	recordedLine = `{"1":{"class_type":"RecordAudio","inputs":{}},"2":{"class_type":"EmptyImage","inputs":{"width":64,"height":64,"batch_size":24,"color":3355443}},
"3":{"class_type":"CreateVideo","inputs":{"images":["2",0],"audio":["1",0],"fps":24}},
"4":{"class_type":"SaveVideo","inputs":{"video":["3",0],"filename_prefix":"video/line","format":"auto","codec":"auto"}}}`
	twoLoaders = `{"version":0.4,"links":[],"nodes":[{"id":1,"type":"LoadVideo","pos":[100,150],"size":[300,200],"mode":0,"widgets_values":[]},
{"id":2,"type":"LoadAudio","pos":[500,150],"size":[300,150],"mode":0,"widgets_values":[]}]}`

	// fakeMicrophone plays a tone.
	fakeMicrophone = `navigator.mediaDevices.getUserMedia = async () => {
		const audio = new AudioContext(), tone = new OscillatorNode(audio), microphone = audio.createMediaStreamDestination();
		tone.connect(microphone);
		tone.start();
		return microphone.stream;
	}, ""`
	recordButton = `app.rootGraph.getNodeById(1).widgets.find((w) => w.type === "audiorecord")`
)

// TestRealCanvasOverASlowLink takes four minutes, most of them waiting for the link.
func TestRealCanvasOverASlowLink(t *testing.T) {
	w := e2e.NewPackFixture(t).StartWorkshop(t, e2e.PackWorkshopOptions{Preinstalled: true, GatewayArgs: []string{"--retain-temp=1m"}})
	c := w.Client("user001")
	waitForNode(t, c, "RecordAudio")
	link := slowlink.New(slowlink.Config{RoundTrip: 300 * time.Millisecond, Down: 50e6, Up: 2e6})
	t.Cleanup(link.Close)
	address, err := link.Listen(strings.TrimPrefix(w.URL, "http://"))
	requireOK(t, err)
	p := browser.Open(t, browser.Options{URL: "http://" + address + "/user001/", User: c.User, Password: c.Pass, FrontendLabel: usual, ReducedMotion: true})
	p.WaitAppReady()
	p.CloseDialogs()

	recordTwoTakes(t, p, c)
	uploadSlowly(t, p, c)
	useExpiredRecording(t, w.Agent, c)
	p.Goto(w.URL + "/user001/workshop/uploads")
	p.WaitText("recording-")
	keep(p, "kept-recording")
}

func takeIDs(t *testing.T, c *e2e.Client, want int) (ids []string) {
	e2e.Until(t, 3*time.Minute, fmt.Sprint(want, " takes exist"), func() bool {
		var list struct{ Takes []struct{ ID string } }
		c.JSON(t, "GET", "/workshop/takes", nil, &list)
		ids = nil
		for _, take := range list.Takes {
			ids = append(ids, take.ID)
		}
		return len(ids) == want
	})
	return ids
}

func recordTwoTakes(t *testing.T, p *browser.Page, c *e2e.Client) {
	p.Text(`Promise.resolve(app.loadApiJson(` + recordedLine + `, "line")).then(() => "")`)
	p.When(`app.rootGraph.getNodeById(1)?.widgets?.some((w) => w.type === "audiorecord")`)
	p.Type("j") // Audio only starts after a gesture.
	p.Text(fakeMicrophone)
	p.Text(`Promise.resolve(` + recordButton + `.callback()).then(() => new Promise((done) => setTimeout(done, 1500, "")))`) // the line's length
	p.Text(`Promise.resolve(` + recordButton + `.callback()).then(() => "")`)
	p.When(`app.rootGraph.getNodeById(1).widgets.some((w) => w.element?.src?.startsWith("blob:"))`)
	p.QueueByButton()
	p.WaitFrame("execution_success", 1)
	p.Text(`app.rootGraph.getNodeById(2).widgets.find((w) => w.name === "color").value = 255, ""`)
	p.QueueByButton()
	takeIDs(t, c, 2)
	// This is newer than the recording, and no job uses it.
	status := p.Text(`((body) => {
		body.set("image", new File(["text"], "unused.txt"));
		body.set("type", "temp");
		return app.api.fetchApi("/upload/image", { method: "POST", body }).then(({ status }) => String(status));
	})(new FormData())`)
	if status != "200" {
		t.Fatalf("the temporary upload has the status %s", status)
	}
}

func uploadSlowly(t *testing.T, p *browser.Page, c *e2e.Client) {
	sizes := map[string]int{"rushes.mp4": 38_000_000, "score.wav": 10_000_000} // 192 seconds in all
	p.LoadGraph(twoLoaders)
	began := time.Now()
	dropFile(p, "1", "rushes.mp4", "video/mp4", sizes["rushes.mp4"])
	dropFile(p, "2", "score.wav", "audio/wav", sizes["score.wav"])
	inboxShows(t, p, "Uploading")
	keep(p, "slow-uploads")
	for _, name := range []string{"score.wav", "rushes.mp4"} {
		e2e.Until(t, 10*time.Minute, name+" has arrived", func() bool { return uploadedSize(c, name) == sizes[name] })
		t.Logf("%s arrived after %s", name, time.Since(began).Round(time.Second))
	}
	p.When(`!document.querySelector("#inbox").textContent.includes("Uploading")`)
	becomes(t, p, `[1, 2].map((id) => app.rootGraph.getNodeById(id).widgets[0].value).join()`, "rushes.mp4,score.wav")
}

func useExpiredRecording(t *testing.T, a *e2e.Agent, c *e2e.Client) {
	e2e.Until(t, 5*time.Minute, "the temporary files have expired", func() bool {
		status, _, _, _ := c.Do("GET", "/view?type=temp&filename=unused.txt", nil)
		return status == http.StatusNotFound
	})
	take := takeIDs(t, c, 2)[0]
	width := func(value string) []map[string]string {
		return []map[string]string{{"node": "2", "widget": "width", "value": value}}
	}
	c.JSON(t, "POST", "/workshop/new", map[string]any{"take": take, "values": width("128"), "overnight": true}, nil)
	instruct(t, a, "class", "overnight", "--until", time.Now().Add(8*time.Hour).Format("15:04"))
	takeIDs(t, c, 3)
	c.JSON(t, "POST", "/workshop/new", map[string]any{"take": take, "values": width("96")}, nil)
	takeIDs(t, c, 4)

	_, _, body, _ := c.Do("GET", "/workshop/takes/home.zip", nil)
	export, err := zip.NewReader(bytes.NewReader(body), int64(len(body)))
	requireOK(t, err)
	recordings := slices.DeleteFunc(export.File, func(f *zip.File) bool { return !strings.Contains(f.Name, "recording-") })
	if len(recordings) != 1 || recordings[0].UncompressedSize64 == 0 {
		t.Errorf("Download all has the recordings %v, want one", recordings)
	}
}
