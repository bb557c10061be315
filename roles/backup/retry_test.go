package backup_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// mockedBucket returns a mock of R2 on loopback. Files over 64 kB are uploaded in parts.
func mockedBucket(t *testing.T) (place, *s3test.R2) {
	t.Helper()
	r2 := &s3test.R2{}
	server := httptest.NewServer(r2)
	t.Cleanup(server.Close)
	return place{target: target(t, "s3:"+server.URL+"/films").With(backup.Keys{ID: "id", Secret: "secret"}).Small(time.Minute, 64<<10)}, r2
}

// alternating fails every other request for the same thing, starting with the first.
func alternating(fault s3test.Fault) func(*http.Request) s3test.Fault {
	seen := map[string]int{}
	return func(r *http.Request) s3test.Fault {
		request := r.Method + r.URL.String()
		seen[request]++
		if seen[request]%2 == 1 {
			return fault
		}
		return s3test.NoFault
	}
}

// onReads fails every read of the objects in a folder.
func onReads(folder string, fault s3test.Fault) func(*http.Request) s3test.Fault {
	return func(r *http.Request) s3test.Fault {
		if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/films/"+folder) {
			return fault
		}
		return s3test.NoFault
	}
}

func backUpOneFile(t *testing.T, v *backup.Vault) *backup.Manifest {
	t.Helper()
	s := newShop(t)
	s.image.Files = []backup.File{{Path: "user001/output/film.mp4", Ref: s.add(strings.Repeat("a film ", 15_000))}}
	m, err := v.Run(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestFailedRequestsAreRetriedAndAreNotCorruption(t *testing.T) {
	for name, fault := range map[string]s3test.Fault{
		"dropped request": s3test.DropRequest, "dropped response": s3test.DropResponse, "stall": s3test.Stall,
		"400": s3test.ClientDisconnect, "429": s3test.TooManyRequests, "503": s3test.Unavailable,
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, p place, r2 *s3test.R2) {
				r2.Inject(alternating(fault))
				v, key := prepared(t, p)
				backUpOneFile(t, v)
				v = p.vault(t)
				m, err := v.Find(t.Context(), "")
				if err != nil {
					t.Fatal(err)
				}
				if bad, err := v.Verify(t.Context(), m); err != nil || len(bad) > 0 {
					t.Errorf("verify: %v, %v", bad, err)
				}
				if tally, err := v.Plain(t.Context(), m, m.Files, t.TempDir()); err != nil || tally.Restored != 1 {
					t.Errorf("restore: %+v, %v", tally, err)
				}
				if table, err := v.OpenTable(t.Context(), m, key); err != nil || string(table) != "the table" {
					t.Errorf("table: %q, %v", table, err)
				}
				if left := append(r2.Keys("quarantine/"), r2.Keys("running.json")...); len(left) > 0 {
					t.Errorf("left in the bucket: %q", left)
				}
				r2.Corrupt(r2.Keys("blobs/")[0])
				if bad, err := v.Verify(t.Context(), m); err != nil || len(bad) != 1 || len(r2.Keys("quarantine/")) != 1 {
					t.Errorf("real damage: %v, %v", bad, err)
				}
			})
		})
	}
}

func TestInterruptedDownloadResumes(t *testing.T) {
	p, r2 := mockedBucket(t)
	v, _ := prepared(t, p)
	file := backUpOneFile(t, v).Blobs[0]
	for _, last := range []s3test.Fault{s3test.NoFault, s3test.IgnoreRange} {
		requests, before := 0, r2.Sent()
		r2.Inject(func(*http.Request) s3test.Fault {
			requests++
			if requests <= 10 { // more than the number of retries, but each one makes progress
				return s3test.DropResponse
			}
			return last
		})
		if got := sha(all(t, v, file.Ref)); got != string(file.Ref) {
			t.Errorf("read %s, want %s", got, file.Ref)
		}
		if sent := r2.Sent() - before; last == s3test.NoFault && sent != file.Bytes {
			t.Errorf("downloaded %d bytes for a file of %d", sent, file.Bytes)
		}
	}
}

func TestUnreachableTargetIsNotCorruption(t *testing.T) {
	for _, c := range []struct {
		fault s3test.Fault
		code  cluster.Code
		says  string
	}{
		{s3test.DropRequest, cluster.Unavailable, "is not responding"},
		{s3test.DropResponse, cluster.Unavailable, "is not responding"},
		{s3test.Stall, cluster.Unavailable, "is not responding"},
		{s3test.Unavailable, cluster.Unavailable, "ServiceUnavailable"},
		{s3test.Unauthorized, cluster.Forbidden, "check that R2_ACCESS_KEY_ID and R2_SECRET_ACCESS_KEY"},
	} {
		inVirtualTime(t, func(t *testing.T, p place, r2 *s3test.R2) {
			v, key := prepared(t, p)
			m := backUpOneFile(t, v)
			r2.Inject(onReads("blobs/", c.fault))
			bad, verifyErr := v.Verify(t.Context(), m)
			tally, restoreErr := v.Plain(t.Context(), m, m.Files, t.TempDir())
			r2.Inject(onReads("tables/", c.fault))
			_, tableErr := v.OpenTable(t.Context(), m, key)
			r2.Inject(onReads("manifests/", c.fault))
			_, listErr := p.vault(t).List(t.Context())
			r2.Inject(onReads("drills/", c.fault))
			recordErr := v.Record(t.Context(), &backup.Drill{})
			for _, err := range []error{verifyErr, restoreErr, tableErr, listErr, recordErr} {
				code(t, err, c.code, c.says)
				if !backup.Unreachable(err) {
					t.Errorf("%v does not count as unreachable", err)
				}
			}
			if len(bad)+len(tally.Mismatched)+len(r2.Keys("quarantine/")) > 0 {
				t.Errorf("called corrupt: %v, %v", bad, tally.Mismatched)
			}
		})
	}
}

func TestUnmountedFolderIsNotCorruptionButAnUnreadableFileIs(t *testing.T) {
	path := t.TempDir() + "/mount"
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	p := place{target: target(t, "dir:"+path).QuickRetries(), path: path}
	v, _ := prepared(t, p)
	m := backUpOneFile(t, v)
	if err := errors.Join(os.Rename(path, path+".away"), os.Mkdir(path, 0o700)); err != nil {
		t.Fatal(err)
	}
	tally, err := v.Plain(t.Context(), m, m.Files, t.TempDir())
	code(t, err, cluster.Unavailable, "check that it is mounted")
	bad, err := v.Verify(t.Context(), m)
	code(t, err, cluster.Unavailable, "check that it is mounted")
	if len(bad)+len(tally.Mismatched) > 0 {
		t.Errorf("called corrupt: %v, %v", bad, tally.Mismatched)
	}

	ref := string(m.Blobs[0].Ref)
	file := p.file("blobs/" + ref[:2] + "/" + ref)
	if err := errors.Join(os.Remove(path), os.Rename(path+".away", path), os.Remove(file), os.Mkdir(file, 0o700)); err != nil {
		t.Fatal(err)
	}
	if bad, err := v.Verify(t.Context(), m); err != nil || len(bad) != 1 {
		t.Errorf("an unreadable file: %v, %v", bad, err)
	}
}

// inVirtualTime runs a test with a mock of R2 that needs no network, and with the real delays.
func inVirtualTime(t *testing.T, test func(*testing.T, place, *s3test.R2)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r2 := &s3test.R2{}
		to := target(t, "s3:https://bucket.test/films").With(backup.Keys{ID: "id", Secret: "secret"})
		test(t, place{target: to.Through(directTransport{r2}).WithPartSize(64 << 10)}, r2)
	})
}

// directTransport calls a handler in the same process.
type directTransport struct{ handler http.Handler }

func (d directTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	aborted := func() (reason any) {
		defer func() { reason = recover() }()
		d.handler.ServeHTTP(w, r)
		return nil
	}()
	response := w.Result()
	switch {
	case aborted == nil:
	case aborted != any(http.ErrAbortHandler):
		panic(aborted)
	case !w.Flushed:
		return nil, io.ErrUnexpectedEOF
	default:
		response.Body = io.NopCloser(io.MultiReader(w.Body, iotest.ErrReader(io.ErrUnexpectedEOF)))
	}
	return response, nil
}
