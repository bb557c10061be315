package workspace_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/fasthttp/websocket"

	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
	"github.com/ahelme/comfyume/roles/sketch"
)

// alteredRelease is sketch behind a proxy that changes one kind of request or response.
type alteredRelease struct {
	alteration
	t      *testing.T
	host   *workspace.Host
	sketch string // its URL

	mu    sync.Mutex
	files []string // that have been in ComfyUI's folders
}

// alteration replaces old with new in the responses of a route, or in its requests. In new, NAME
// stands for the last file that was seen in ComfyUI's folders and matches leak.
type alteration struct {
	route    string // "/ws" for events
	request  bool
	old, new string
	leak     string

	evicts      bool // it keeps only the last job's results
	customCache bool
}

func (r *alteredRelease) Children() []int                          { return nil }
func (r *alteredRelease) EndChildren(context.Context, []int) error { return nil }

func (r *alteredRelease) alter(route string, request bool, body []byte) []byte {
	if route != r.route || request != r.request {
		return body
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	name := ""
	for _, file := range r.files {
		if r.leak != "" && regexp.MustCompile(r.leak).MatchString(file) {
			name = strings.ToUpper(strings.NewReplacer("/", " ", "-", " ").Replace(file)) // no longer recognisable as private
		}
	}
	return regexp.MustCompile(r.old).ReplaceAll(body, []byte(strings.ReplaceAll(r.new, "NAME", name)))
}

func (r *alteredRelease) ServeHTTP(w http.ResponseWriter, in *http.Request) {
	if in.URL.Path == "/ws" {
		r.relayEvents(w, in)
		return
	}
	if in.URL.Path == "/api/prompt" {
		r.noteFiles()
	}
	route := strings.TrimPrefix(in.URL.Path, "/api")
	body, _ := io.ReadAll(in.Body) // A broken request or response fails the check.
	out, err := http.NewRequestWithContext(in.Context(), in.Method, r.sketch+in.RequestURI, bytes.NewReader(r.alter(route, true, body)))
	var response *http.Response
	if err == nil {
		response, err = http.DefaultClient.Do(out)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer func() { _ = response.Body.Close() }()
	body, _ = io.ReadAll(response.Body)
	w.WriteHeader(response.StatusCode)
	_, _ = w.Write(r.alter(route, false, body))
}

func (r *alteredRelease) noteFiles() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, file := range filesWith(r.t, r.host.JobDir(), "") {
		r.files = append(r.files, strings.TrimPrefix(file, r.host.JobDir()+"/"))
	}
}

func (r *alteredRelease) relayEvents(w http.ResponseWriter, in *http.Request) {
	from, _, err := websocket.DefaultDialer.Dial("ws"+strings.TrimPrefix(r.sketch, "http")+in.RequestURI, nil)
	if err != nil {
		r.t.Error(err)
		return
	}
	defer func() { _ = from.Close() }()
	to, err := new(websocket.Upgrader).Upgrade(w, in, nil)
	if err != nil {
		r.t.Error(err)
		return
	}
	defer func() { _ = to.Close() }()
	for {
		kind, message, err := from.ReadMessage()
		if err != nil || to.WriteMessage(kind, r.alter("/ws", false, message)) != nil {
			return
		}
	}
}

// newAlteredRelease starts the proxy. The caller starts what is behind it.
func newAlteredRelease(t *testing.T, a alteration) *alteredRelease {
	dir := t.TempDir()
	r := &alteredRelease{alteration: a, t: t}
	proxy := httptest.NewServer(r)
	t.Cleanup(proxy.Close)
	comfyUI, err := client.New(client.Config{BaseURL: proxy.URL})
	must(t, err)
	r.host = workspace.New(workspace.Config{Work: filepath.Join(dir, "0"), Machine: dir, CustomCache: a.customCache, Client: comfyUI, Logger: slog.New(slog.DiscardHandler)})
	must(t, r.host.Reset(workspace.Launch{Dir: filepath.Join(dir, "ComfyUI"), UID: os.Geteuid(), GID: os.Getegid()}))
	r.host.Started(r)
	t.Cleanup(func() { must(t, r.host.Close()) })
	return r
}

func checkAlteredRelease(t *testing.T, a alteration) error {
	r := newAlteredRelease(t, a)
	args := []string{"--cache-ram", "2", "4"}
	if a.evicts {
		args = nil
	}
	server, err := sketch.New(sketch.Config{Dir: r.host.JobDir(), Workspaces: true, Args: args})
	must(t, err)
	r.sketch = server.URL()
	stopped := make(chan error, 1)
	go func() { stopped <- server.Run(t.Context()) }()
	t.Cleanup(func() { must(t, <-stopped) })

	err = r.host.CheckRelease(t.Context())
	if err == nil {
		must(t, r.host.Ready(t.Context()))
		if left, _ := filepath.Glob(filepath.Join(r.host.JobDir(), "*/*/gw-files/*")); len(left) > 0 {
			t.Errorf("the test user's files are still listed: %q", left)
		}
	}
	return err
}

func TestTheReleaseCheckNamesEachFault(t *testing.T) {
	const upload, model, dataset = `^input/.*\.png$`, `^models/loras/`, `^output/datasets/`
	for name, c := range map[string]struct {
		alteration
		want string
	}{
		"a good release": {},
		"inputs reported as outputs": {
			alteration: alteration{route: "/ws", old: `"images": ?\[`, new: `$0{"filename":"a.mp4","subfolder":"","type":"input"},`},
		},
		"evicted models":                {alteration{evicts: true}, "models are reloaded whenever jobs alternate"},
		"the administrator's own cache": {alteration: alteration{evicts: true, customCache: true}},
		"models that users don't share": {
			alteration{route: "/comfyume/begin", request: true, old: `\{"3":""\}`, new: `{}`}, "models are reloaded",
		},
		"a bypassed cache patch": {
			alteration{route: "/comfyume/end", old: `"history"`, new: `"bypassed":["caching.get_immediate_node_signature"],$0`}, "needs strict mode",
		},
		"no video node": {
			alteration{route: "/object_info", old: `"SaveVideo"`, new: `"SaveFilm"`}, "ComfyUI has no SaveVideo node",
		},
		"a renamed image loader": {
			alteration{route: "/object_info", old: `"LoadImage"`, new: `"OpenImage"`}, "ComfyUI has no LoadImage node, which the self-check needs",
		},
		"a renamed video loader": {
			alteration{route: "/object_info", old: `"LoadVideo"`, new: `"OpenVideo"`}, "ComfyUI has no LoadVideo node",
		},
		"a renamed video decoder": {
			alteration{route: "/object_info", old: `^\{`, new: `{"SplitVideo":{"input":{"required":{"video":["VIDEO"]}},"output":["IMAGE","AUDIO"]},`},
			"ComfyUI has no GetVideoComponents node",
		},
		"a loader with a renamed input": {
			alteration{route: "/prompt", request: true, old: `"file":`, new: `"clip":`}, "ComfyUI rejected the video-loading job: LoadVideo: ",
		},
		"a loader that returns another video": {
			alteration{
				route: "/prompt", request: true, old: `"1":\{"class_type":"LoadVideo","inputs":\{[^}]*\}\}`,
				new: `"1":{"class_type":"CreateVideo","inputs":{"images":["8",0],"audio":["9",0],"fps":8}},` +
					`"8":{"class_type":"EmptyImage","inputs":{"width":64,"height":64,"batch_size":8,"color":0}},` +
					`"9":{"class_type":"EmptyAudio","inputs":{"duration":1,"sample_rate":44100,"channels":2}}`,
			},
			"same name: the video-loading job returned the wrong video (64×64 with 2-channel audio instead of 32×32 with 1-channel audio)",
		},
		"a loader that returns another image": {
			alteration{
				route: "/prompt", request: true, old: `"LoadImage","inputs":\{[^}]*\}`,
				new: `"EmptyImage","inputs":{"width":16,"height":16,"batch_size":1,"color":1056816}`,
			},
			"same name: the test job's image has the wrong colour (#efdfcf instead of #9fafbf)",
		},
		"a rejected job": {
			alteration{route: "/prompt", request: true, old: `"fps":8`, new: `"fps":999`}, "ComfyUI rejected the video-saving job: CreateVideo: Value 999",
		},
		"a failing node": {
			alteration{route: "/prompt", request: true, old: `44100`, new: `44101`}, "the video-saving job failed: SaveVideo: AAC does not support",
		},
		"no audio": {
			alteration{route: "/prompt", request: true, old: `"audio":\["2",0\],`}, "the video-saving job's result has no audio",
		},
		"a video that cannot be loaded": {
			alteration{route: "/prompt", request: true, old: `"file":"`, new: `"file":"x`}, "video-loading job",
		},
		"wrong pixels": {
			alteration{route: "/prompt", request: true, old: `"images":\["2",0\]`, new: `"images":["1",0]`}, "the wrong colour (#102030",
		},
		"a missing event": {
			alteration{route: "/ws", old: `"executed"`, new: `"node_output"`}, "did not send the test job's executed event",
		},
		"no history": {
			alteration{route: "/comfyume/end", old: `"history"`, new: `"other"`}, "the test job is missing from ComfyUI's history",
		},
		"an unannounced cancellation": {
			alteration{route: "/ws", old: `"execution_interrupted"`, new: `"stopped"`}, "did not send the cancelled job's execution_interrupted event",
		},
		"an ignored cancellation": {
			alteration{route: "/ws", old: `"execution_interrupted"`, new: `"execution_success"`}, "a cancelled job kept running",
		},
		"a model in a node": {
			alteration{route: "/object_info", old: `"Invert Image[^"]*"`, new: `"NAME"`, leak: model}, "private model appears in another user's ImageInvert node",
		},
		"a dataset in a list": {
			alteration{route: "/embeddings", old: `\[\]`, new: `["NAME"]`, leak: dataset}, "private dataset appears in another user's model lists",
		},
		"an upload in an event": {
			alteration{route: "/ws", old: `"timestamp"`, new: `"recent":"NAME",$0`, leak: upload}, "private upload appears in another user's events",
		},
		"an upload in the history": {
			alteration{route: "/history", old: `(?s)^.+$`, new: `{"old":"NAME"}`, leak: upload}, "private upload appears in another user's history",
		},
		"an upload in the log": {
			alteration{route: "/internal/logs/raw", old: `"entries"`, new: `"old":"NAME",$0`, leak: upload}, "private upload appears in another user's log",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := checkAlteredRelease(t, c.alteration)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}
