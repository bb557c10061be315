package ffmpeg

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestMain(m *testing.M) {
	sandbox.Main()
	os.Exit(m.Run())
}

func TestInputIsServedOnlyWithThePassword(t *testing.T) {
	store, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), MinFree: 1})
	if err != nil {
		t.Fatal(err)
	}
	ref, _, err := store.Put(t.Context(), strings.NewReader("footage"), -1)
	if err != nil {
		t.Fatal(err)
	}
	source, err := serveInput(t.Context(), store, []blob.Ref{ref})
	if err != nil {
		t.Fatal(err)
	}
	defer source.close()
	proxy, err := url.Parse(source.proxyURL)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		user   *url.Userinfo
		file   string
		status int
	}{{proxy.User, "0.png", 200}, {proxy.User, "1.png", 404}, {nil, "0.png", 407}, {url.UserPassword("ffmpeg", "guess"), "0", 407}} {
		client := http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(&url.URL{Scheme: "http", User: tc.user, Host: proxy.Host})}}
		resp, err := client.Get(inputURL + tc.file)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			t.Fatal(err)
		}
		if resp.StatusCode != tc.status || (string(body) == "footage") != (tc.status == 200) {
			t.Errorf("%s as %v: %d %q", tc.file, tc.user, resp.StatusCode, body)
		}
	}
}

func TestUnknownFileTypesAreNeverOpened(t *testing.T) {
	for _, ext := range []string{".m3u8", ".txt", ".ffconcat", ""} {
		if args, err := (Input{Ext: ext}).arguments(); err == nil {
			t.Errorf("%q would be read with %q", ext, args)
		}
	}
}

// cancelOnWrite ends a context when the program prints, which shows that it is running.
type cancelOnWrite context.CancelFunc

func (cancel cancelOnWrite) Write(p []byte) (int, error) {
	cancel()
	return len(p), nil
}

func shell(t *testing.T, script string) sandbox.Config {
	t.Helper()
	dir := t.TempDir()
	return sandbox.Config{Name: "test", Dir: dir, Home: dir, Out: io.Discard, Env: []string{"PATH=/usr/bin:/bin"}, Args: []string{"/bin/sh", "-c", script}}
}

func TestProgramIsKilledWhenTheRequestEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cfg := shell(t, "echo running; exec tail -f /dev/null")
	cfg.Out = cancelOnWrite(cancel)
	if err := execute(ctx, cfg, time.Hour); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestProgramIsStoppedWhenItsTimeIsUp(t *testing.T) {
	var ended *sandbox.Ended
	if err := execute(t.Context(), shell(t, "exec tail -f /dev/null"), 0); !errors.As(err, &ended) || ended.Signal == 0 {
		t.Errorf("got %v", err)
	}
}

func TestIsolatedProgramCannotReadTheAgentsFiles(t *testing.T) {
	if err := sandbox.CheckLandlock(); err != nil {
		t.Skip("optional: needs Landlock: ", err)
	}
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := shell(t, "echo ran >out; cat '"+secret+"' >>out; true")
	for _, dir := range []string{filepath.Dir(cfg.Dir), cfg.Dir} {
		if err := os.Chmod(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := isolate(&cfg, "/bin/sh"); err != nil {
		t.Fatal(err)
	}
	defer cfg.User.Release()
	if err := execute(t.Context(), cfg, time.Hour); err != nil {
		t.Fatal(err)
	}
	if out, err := readOutput(cfg.Dir); err != nil || string(out) != "ran\n" {
		t.Errorf("got %q, %v", out, err)
	}
}

// brokenStore has one file, whose download breaks off.
type brokenStore struct{ blob.Store }

type brokenFile struct{ *io.SectionReader }

var errBrokenOff = errors.New("the bucket is unreachable")

func (brokenStore) Open(context.Context, blob.Ref) (blob.File, error) {
	return brokenFile{io.NewSectionReader(strings.NewReader("foot"), 0, int64(len("footage")))}, nil
}

func (brokenFile) Close() error { return errBrokenOff }

// Otherwise a preview of the first half would be cached as the whole.
func TestInputThatBreaksOffIsReported(t *testing.T) {
	source, err := serveInput(t.Context(), brokenStore{}, []blob.Ref{"ref"})
	if err != nil {
		t.Fatal(err)
	}
	defer source.close()
	request := httptest.NewRequest(http.MethodGet, inputURL+"0.mp4", nil)
	request.Header.Set("Proxy-Authorization", source.authorization)
	source.ServeHTTP(httptest.NewRecorder(), request)
	if failure := source.failure.Load(); failure == nil || !errors.Is(*failure, errBrokenOff) {
		t.Errorf("the failure is %v", failure)
	}
}

// bucketStore streams every file but "local". Opening "silent" waits until the caller gives up.
type bucketStore struct{ brokenStore }

func (bucketStore) Streams(_ context.Context, ref blob.Ref) bool { return ref != "local" }

func (bucketStore) Open(ctx context.Context, ref blob.Ref) (blob.File, error) {
	if ref == "silent" {
		<-ctx.Done()
		return nil, errBrokenOff
	}
	return struct {
		*strings.Reader
		io.Closer
	}{strings.NewReader("footage"), io.NopCloser(nil)}, nil
}

func TestSilentBucketHoldsNoSlotThatLocalFilesNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(bucketStore{})
		for _, user := range []cluster.User{"ann", "bob"} {
			go func() { _, _ = r.Still(t.Context(), user, Input{Files: []blob.Ref{"local", "silent"}}, "null") }() // It waits for the bucket.
		}
		synctest.Wait()
		// The first run keeps its slot, as if the bucket had stalled halfway through.
		for _, ref := range []blob.Ref{"offloaded", "local"} {
			if _, err := r.acquire(t.Context(), r.encoders, "ann", Input{Files: []blob.Ref{ref}}); err != nil {
				t.Errorf("%s: %v", ref, err)
			}
		}
	})
}

// Otherwise the participant is told that the file is corrupt.
func TestFailedRunReportsItsUnreadableInput(t *testing.T) {
	mediatest.FFmpeg(t, nil, "-version")
	_, err := New(brokenStore{}).Still(t.Context(), "ann", Input{Files: []blob.Ref{"ref"}, Ext: ".mp4"}, "null")
	if !errors.Is(err, errBrokenOff) {
		t.Errorf("got %v", err)
	}
}
