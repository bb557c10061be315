package vhs_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/vhs"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

func TestMain(m *testing.M) {
	sandbox.Main()
	os.Exit(m.Run())
}

// fixture serves the routes to the user in the User header.
type fixture struct {
	system.Tables // only Files is used

	t     *testing.T
	base  string
	blobs blob.Store

	mu    sync.Mutex
	table *files.Table
	now   int64
}

func (f *fixture) Files(read func(*files.Table)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	read(f.table)
}

func newFixture(t *testing.T, converter func(blob.Store) vhs.Converter) *fixture {
	t.Helper()
	blobs, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), MinFree: 1})
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, blobs: blobs, table: files.New()}
	logger := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
	h := vhs.New(vhs.Config{
		System: &system.System{Tables: f, Blobs: blobs, Logger: logger}, Media: media.New(media.Config{Blobs: blobs}), Converter: converter(blobs),
	})
	routes := map[string]func(*web.Call){"/viewvideo": h.ViewVideo, "/viewaudio": h.ViewAudio, "/queryvideo": h.QueryVideo, "/getpath": h.GetPath}
	server := &fasthttp.Server{Handler: func(ctx *fasthttp.RequestCtx) {
		routes[string(ctx.Path())](&web.Call{RequestCtx: ctx, Life: t.Context(), User: cluster.User(ctx.Request.Header.Peek("User"))})
	}}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		_ = listener.Close()
		serving.Wait()
	})
	f.base = "http://" + listener.Addr().String()
	return f
}

func (f *fixture) put(content []byte) blob.Ref {
	f.t.Helper()
	ref, _, err := f.blobs.Put(f.t.Context(), bytes.NewReader(content), -1)
	if err != nil {
		f.t.Fatal(err)
	}
	return ref
}

func (f *fixture) apply(cmd cluster.Command) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.now++
	mutate, _, err := f.table.Plan(cmd, f.now)
	if err != nil {
		f.t.Fatal(err)
	}
	mutate()
}

// store gives a user a file at a path such as "input/clip.mp4".
func (f *fixture) store(user cluster.User, at string, content []byte) {
	f.t.Helper()
	area, rest, _ := strings.Cut(at, "/")
	f.apply(&files.PutInput{User: user, Place: files.PlaceOf(files.Area(area), rest), Ref: f.put(content), Size: int64(len(content))})
}

func (f *fixture) request(ctx context.Context, user, target string) (int, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, f.base+target, nil)
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("User", user)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, nil, err
	}
	body, err := io.ReadAll(resp.Body)
	return resp.StatusCode, body, errors.Join(err, resp.Body.Close())
}

// get returns the body of a 200 response, or else the status.
func (f *fixture) get(user, target string) string {
	f.t.Helper()
	status, body, err := f.request(f.t.Context(), user, target)
	if err != nil {
		f.t.Fatal(err)
	}
	if status != http.StatusOK {
		return fmt.Sprint(status)
	}
	return string(body)
}

// fakeConverter has no ffprobe, and encodes with a function.
type fakeConverter func(context.Context, ffmpeg.Input, []string) ([]byte, error)

func (fakeConverter) Probe(context.Context, cluster.User, ffmpeg.Input, string) ([]byte, error) {
	return nil, ffmpeg.ErrUnavailable
}

func (c fakeConverter) Encode(ctx context.Context, _ cluster.User, in ffmpeg.Input, options []string) ([]byte, error) {
	return c(ctx, in, options)
}

func withoutFFmpeg(blob.Store) vhs.Converter {
	return fakeConverter(func(context.Context, ffmpeg.Input, []string) ([]byte, error) { return nil, ffmpeg.ErrUnavailable })
}

// concatenating "encodes" by joining the contents of the input files.
func concatenating(blobs blob.Store) vhs.Converter {
	return fakeConverter(func(ctx context.Context, in ffmpeg.Input, _ []string) ([]byte, error) {
		var out bytes.Buffer
		for _, ref := range in.Files {
			file, err := blobs.Open(ctx, ref)
			if err != nil {
				return nil, err
			}
			_, err = out.ReadFrom(file)
			if err := errors.Join(err, file.Close()); err != nil {
				return nil, err
			}
		}
		return out.Bytes(), nil
	})
}

func TestEachUserGetsOnlyTheirOwnFile(t *testing.T) {
	f := newFixture(t, withoutFFmpeg)
	for _, user := range []cluster.User{"ann", "bob"} {
		f.store(user, "input/day 1/clip.mp4", []byte(user+" input"))
		f.store(user, "temp/day 1/clip.mp4", []byte(user+" temp"))
	}
	for query, want := range map[string]string{
		"type=input&filename=day+1/clip.mp4":                     "input",
		"type=input&subfolder=day+1&filename=clip.mp4":           "input",
		"type=temp&subfolder=day+1&filename=clip.mp4":            "temp",
		"type=input&filename=day+1/clip.mp4+[temp]":              "temp",
		"type=path&filename=day+1/clip.mp4":                      "input",
		"type=path&filename=%22input/day+1/clip.mp4%22":          "input",
		"type=path&filename=./temp/day+1/clip.mp4":               "temp",
		"type=path&filename=/proc/self/cwd/input/day+1/clip.mp4": "input",
	} {
		for _, route := range []string{"/viewvideo?", "/viewaudio?"} {
			for user, want := range map[string]string{"ann": "ann " + want, "bob": "bob " + want, "cat": "204"} {
				if got := f.get(user, route+query); got != want {
					t.Errorf("%s%s as %s: got %q, want %q", route, query, user, got, want)
				}
			}
		}
	}
	for _, query := range []string{
		"", "type=path&filename=/input/day+1/clip.mp4", "type=path&filename=../../bob/input/day+1/clip.mp4",
		"type=input&filename=../temp/day+1/clip.mp4", "type=models&filename=day+1/clip.mp4", "type=path&filename=input/",
	} {
		if got := f.get("ann", "/viewvideo?"+query); got != "204" {
			t.Errorf("%s: got %q", query, got)
		}
	}
}

func TestStoredProxyIsServedWithoutFFmpeg(t *testing.T) {
	f := newFixture(t, withoutFFmpeg)
	result := files.NewOutput{Item: "9/gifs/0", Area: files.Output, Name: "shot_00001.mov", Ref: f.put([]byte("prores")), Size: 6}
	f.apply(&files.PutOutputs{User: "ann", Prompt: "job", Outputs: []files.NewOutput{result}})
	result.Proxies = files.Proxies{Poster: f.put([]byte("poster")), Proxy: f.put([]byte("proxy")), Millis: 1000}
	f.apply(&files.PutOutputs{User: "ann", Prompt: "job", Outputs: []files.NewOutput{result}})
	name := f.table.Files("ann", files.Output)[0].Place.Name
	if got := f.get("ann", "/viewvideo?type=output&skip_first_frames=3&filename="+name); got != "proxy" {
		t.Errorf("got %q", got)
	}
}

func TestImagesAreSelectedInOrder(t *testing.T) {
	f := newFixture(t, concatenating)
	for name, content := range map[string]string{
		"a/x.001.png": "1", "a/x.002.png": "2", "a/x.999.png": "3", "a/x.1000.png": "4", "a/x.01.png": "-", "a/x.png": "-",
		"b/1.png": "1", "b/2.png": "2", "b/3.png": "3", "b/4.png": "4", "b/5.png": "5", "b/notes.txt": "-", "b/sub/0.png": "-",
	} {
		f.store("ann", "input/"+name, []byte(content))
	}
	for query, want := range map[string]string{
		"type=input&subfolder=a&filename=x.%2503d.png":                               "1234",
		"type=path&filename=input/b/%25d.png":                                        "12345",
		"type=input&filename=b&format=folder":                                        "12345",
		"type=path&filename=b/&format=folder&skip_first_images=1&select_every_nth=2": "24",
		"type=input&filename=b&format=folder&image_load_cap=2":                       "12",
		"type=input&filename=b&format=folder&skip_first_images=5":                    "204",
		"type=path&filename=b/3.png&format=video/png":                                "3",
	} {
		if got := f.get("ann", "/viewvideo?"+query); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
		if got := f.get("bob", "/viewvideo?"+query); got != "204" {
			t.Errorf("%s as another user: got %q", query, got)
		}
	}
}

func sampleClip(t *testing.T) []byte {
	t.Helper()
	clip, err := os.ReadFile("../../media/clipinfo/testdata/24-stereo.webm")
	if err != nil {
		t.Fatal(err)
	}
	return clip
}

func TestQueryVideoWithoutFFprobe(t *testing.T) {
	f := newFixture(t, withoutFFmpeg)
	f.store("ann", "input/clip.webm", sampleClip(t))
	f.store("bob", "input/clip.webm", []byte("not a video"))
	const query = "/queryvideo?type=input&filename=clip.webm&force_rate=16&skip_first_frames=4&select_every_nth=2"
	const want = `{"loaded":{"fps":8,"duration":0.75,"frames":6},"source":{"fps":24,"duration":1,"frames":24,"size":[16,16],"alpha":false}}`
	for user, want := range map[string]string{"ann": want, "bob": "{}", "cat": "204"} {
		if got := f.get(user, query); got != want {
			t.Errorf("%s: got %s, want %s", user, got, want)
		}
	}
}

func TestGetPath(t *testing.T) {
	f := newFixture(t, withoutFFmpeg)
	for _, at := range []string{"input/z.mp4", "input/a.WAV", "input/plates/1.png", "temp/t.mp4"} {
		f.store("ann", at, []byte(at))
	}
	f.store("bob", "input/secret.mp4", []byte("secret"))
	for query, want := range map[string]string{
		"path=":                          `["input/","output/","temp/","z.mp4","a.WAV","plates/"]`,
		"path=/proc/self/cwd/":           `["input/","output/","temp/","z.mp4","a.WAV","plates/"]`,
		"path=input/":                    `["z.mp4","a.WAV","plates/"]`,
		"path=input/&extensions=wav,mp3": `["a.WAV","plates/"]`,
		"path=plates/":                   `["1.png"]`,
		"path=/proc/self/cwd/temp/":      `["t.mp4"]`,
		"path=output/":                   `[]`,
		"path=/":                         `[]`,
		"path=../":                       `[]`,
		"":                               "204",
	} {
		if got := f.get("ann", "/getpath?"+query); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}

func TestEncodingStopsWhenTheClientLeaves(t *testing.T) {
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	stopped := make(chan struct{})
	f := newFixture(t, func(blob.Store) vhs.Converter {
		return fakeConverter(func(ctx context.Context, _ ffmpeg.Input, _ []string) ([]byte, error) {
			leave()
			<-ctx.Done()
			close(stopped)
			return nil, ctx.Err()
		})
	})
	f.store("ann", "input/plates/1.png", []byte("1"))
	if _, _, err := f.request(ctx, "ann", "/viewvideo?type=input&filename=plates&format=folder"); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v", err)
	}
	<-stopped
}

func TestOnlyFiniteNumbersReachFFmpeg(t *testing.T) {
	f := newFixture(t, func(blob.Store) vhs.Converter {
		return fakeConverter(func(_ context.Context, in ffmpeg.Input, options []string) ([]byte, error) {
			return fmt.Append(nil, in.Options, options), nil
		})
	})
	f.store("ann", "input/clip.mkv", sampleClip(t)) // browsers can't play this type, so it is always converted
	values := []string{"", "0", "-1", "0.00001", "0.001", "2", "23.976", "1e308", "Inf", "NaN", "?", "1,movie=other", "undefined"}
	unsafe := regexp.MustCompile(`Inf|NaN|movie|undefined|[= ]-[\d.]+[\] ]|fps=0\.0000|\d{13}`)
	random := rand.New(rand.NewPCG(1, 2))
	pick := func() string { return values[random.IntN(len(values))] }
	for range 300 {
		query := url.Values{"type": {"input"}, "filename": {"clip.mkv"}, "force_size": {pick() + "x" + pick()}}
		for _, name := range []string{"start_time", "duration", "skip_first_frames", "select_every_nth", "frame_load_cap", "force_rate"} {
			query.Set(name, pick())
		}
		for _, route := range []string{"/viewvideo?", "/viewaudio?"} {
			if got := f.get("ann", route+query.Encode()); !strings.Contains(got, "-map") || unsafe.MatchString(got) {
				t.Fatalf("%s%s: %s", route, query.Encode(), got)
			}
		}
		if got := f.get("ann", "/queryvideo?"+query.Encode()); !json.Valid([]byte(got)) || !strings.Contains(got, "loaded") {
			t.Fatalf("%s: %s", query.Encode(), got)
		}
	}
}
