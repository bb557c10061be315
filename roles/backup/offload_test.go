package backup_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

const segment = 1 << 20

func footage(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data) // It never fails.
	return data
}

func objectKey(folder string, ref cluster.Ref) string {
	return fmt.Sprintf("%s/%s/%s", folder, ref[:2], ref)
}

func (s *shop) offload(v *backup.Vault, ref cluster.Ref) error {
	f, err := s.store.Open(s.t.Context(), ref)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return v.Offload(s.t.Context(), ref, f)
}

func offloadOne(t *testing.T, v *backup.Vault, data []byte) (*shop, cluster.Ref) {
	t.Helper()
	s := newShop(t)
	ref := s.add(string(data))
	if err := s.offload(v, ref); err != nil {
		t.Fatal(err)
	}
	return s, ref
}

// openStream also checks that the file outlives the context that opened it.
func openStream(t *testing.T, v *backup.Vault, ref cluster.Ref) blob.File {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	f, err := v.Stream(ctx, ref)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func readsBack(t *testing.T, v *backup.Vault, ref cluster.Ref, want []byte) {
	t.Helper()
	if got, err := io.ReadAll(openStream(t, v, ref)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d of %d bytes: %v", len(got), len(want), err)
	}
}

// countRequests returns a function that reports the number of requests for files since its last call.
func countRequests(r2 *s3test.R2, method string) func() int {
	seen := make(chan struct{}, 1000)
	r2.Inject(func(r *http.Request) s3test.Fault {
		if r.Method == method && strings.HasPrefix(r.URL.Path, "/films/blobs/") {
			seen <- struct{}{}
		}
		return s3test.NoFault
	})
	return func() (n int) {
		for ; len(seen) > 0; n++ {
			<-seen
		}
		return n
	}
}

func TestOffloadedFileReadsBackFromAnyPosition(t *testing.T) {
	everywhere(t, func(t *testing.T, p place) {
		v, _ := prepared(t, p)
		random := rand.New(rand.NewPCG(1, 2))
		for _, size := range []int{0, 1, segment, 7*segment + 3} {
			data := footage(size)
			_, ref := offloadOne(t, v, data)
			readsBack(t, p.vault(t), ref, data)
			f := openStream(t, v, ref)
			for range 20 {
				from, got := random.IntN(size+1), make([]byte, 1+random.IntN(2*segment))
				n, err := f.ReadAt(got, int64(from))
				if want := data[from:min(size, from+len(got))]; !bytes.Equal(got[:n], want) || (err == nil) != (n == len(got)) {
					t.Fatalf("%d bytes at %d of %d: got %d, %v", len(got), from, size, n, err)
				}
			}
		}
	})
}

func TestStreamMakesOneRequestForEachRunOfReads(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, p place, r2 *s3test.R2) {
		v, _ := prepared(t, p)
		data := footage(8 * segment)
		_, ref := offloadOne(t, v, data)
		downloads := countRequests(r2, http.MethodGet)
		readsBack(t, v, ref, data)
		if n := downloads(); n != 1 {
			t.Errorf("reading in order took %d requests", n)
		}
		f, before := openStream(t, v, ref), r2.Sent()
		if _, err := f.Seek(-2*segment, io.SeekEnd); err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(f)
		if n, sent := downloads(), r2.Sent()-before; err != nil || !bytes.Equal(got, data[6*segment:]) || n != 1 || sent != 2*segment {
			t.Errorf("reading the end took %d requests and %d bytes: %v", n, sent, err)
		}
	})
}

func TestStreamSurvivesInterruptions(t *testing.T) {
	for _, fault := range []s3test.Fault{s3test.DropRequest, s3test.DropResponse, s3test.Stall, s3test.IgnoreRange, s3test.TooManyRequests} {
		inVirtualTime(t, func(t *testing.T, p place, r2 *s3test.R2) {
			v, _ := prepared(t, p)
			data := footage(3*segment + 5)
			_, ref := offloadOne(t, v, data)
			f, got := openStream(t, v, ref), make([]byte, len(data))
			r2.Inject(alternating(fault))
			for _, from := range []int{segment + 1, 0} {
				if n, err := f.ReadAt(got[from:], int64(from)); err != nil || !bytes.Equal(got[from:], data[from:]) {
					t.Errorf("fault %d: read %d bytes from %d: %v", fault, n, from, err)
				}
			}
		})
	}
}

func TestUnreachableBucketIsATemporaryError(t *testing.T) {
	for fault, limit := range map[s3test.Fault]time.Duration{
		s3test.DropRequest: 10 * time.Second, s3test.Unavailable: 10 * time.Second, s3test.Unauthorized: 2 * time.Second, s3test.Stall: 15 * time.Second,
	} {
		inVirtualTime(t, func(t *testing.T, p place, r2 *s3test.R2) {
			v, _ := prepared(t, p)
			data := footage(2 * segment)
			s, ref := offloadOne(t, v, data)
			open := openStream(t, v, ref)
			r2.Inject(func(r *http.Request) s3test.Fault {
				if fault == s3test.Stall && r.Header.Get("Range") == "" && r.Method == http.MethodGet {
					return s3test.DropRequest
				}
				return fault
			})
			begin := time.Now()
			_, err := v.Stream(t.Context(), ref)
			code(t, err, cluster.Unavailable, "can't be reached right now")
			if took := time.Since(begin); took > limit {
				t.Errorf("fault %d: the error took %s of virtual time", fault, took)
			}
			_, err = open.Read(make([]byte, 1))
			code(t, err, cluster.Unavailable, "can't be reached right now")
			if err := s.offload(v, ref); !backup.Unreachable(err) || v.Damaged(ref) {
				t.Errorf("fault %d: offloading: %v, damaged: %t", fault, err, v.Damaged(ref))
			}
			r2.Inject(nil)
			if got, err := io.ReadAll(open); err != nil || !bytes.Equal(got, data) {
				t.Errorf("fault %d: after the outage: %v", fault, err)
			}
		})
	}
}

func TestCorruptOnlyCopyIsKeptButNeverServed(t *testing.T) {
	p, r2 := mockedBucket(t)
	p.target = p.target.WithPartSize(segment)
	v, _ := prepared(t, p)
	data := footage(2*segment + 9)
	s, ref := offloadOne(t, v, data)
	m, err := v.Run(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	r2.Corrupt(objectKey("blobs", ref))
	if bad, err := p.vault(t).Verify(t.Context(), m); err != nil || len(bad) != 1 || len(r2.Keys("quarantine/")) > 0 {
		t.Fatalf("verify: %v, %v; quarantined %v", bad, err, r2.Keys("quarantine/"))
	}
	got, err := io.ReadAll(openStream(t, v, ref))
	code(t, err, cluster.Internal, "corrupt in the backup bucket")
	if !bytes.Equal(got, data[:2*segment]) || !v.Damaged(ref) {
		t.Errorf("got %d bytes, want the two intact segments; damaged: %t", len(got), v.Damaged(ref))
	}
	if err := s.offload(v, ref); err != nil || v.Damaged(ref) {
		t.Fatalf("repair: %v", err)
	}
	readsBack(t, v, ref, data)

	r2.Remove(objectKey("blobs", ref))
	_, err = v.Stream(t.Context(), ref)
	code(t, err, cluster.NotFound, "missing from the backup bucket")
	r2.Remove("comfyume-backup.json") // now it looks like the wrong bucket
	_, err = v.Stream(t.Context(), ref)
	code(t, err, cluster.Unavailable, "can't be reached")
}

func TestFileReplacedWithItsSegmentListIsNotReadToTheEnd(t *testing.T) {
	path := t.TempDir()
	p := place{target: target(t, "dir:"+path), path: path}
	v, _ := prepared(t, p)
	_, ref := offloadOne(t, v, footage(segment+1))
	other := bytes.Repeat([]byte{1}, segment+1)
	first, second := sha256.Sum256(other[:segment]), sha256.Sum256(other[segment:])
	sums := append(first[:], second[:]...)
	trailer := sha256.Sum256(append(fmt.Appendf(nil, "%s %d\n", ref, len(other)), sums...))
	overwrite(t, p.file(objectKey("blobs", ref)), other)
	overwrite(t, p.file(objectKey("offloaded", ref)), append(sums, trailer[:]...))
	got, err := io.ReadAll(openStream(t, v, ref))
	code(t, err, cluster.Internal, "corrupt")
	if len(got) != segment {
		t.Errorf("got %d bytes", len(got))
	}
}

func TestDamagedSegmentListIsRebuilt(t *testing.T) {
	path := t.TempDir()
	p := place{target: target(t, "dir:"+path), path: path}
	v, _ := prepared(t, p)
	data := footage(segment + 1)
	_, ref := offloadOne(t, v, data)
	name := p.file(objectKey("offloaded", ref))
	intact, random := contents(t, name), rand.New(rand.NewPCG(3, 4))
	for i := range 20 {
		damaged := bytes.Clone(intact)
		damaged[random.IntN(len(damaged))] ^= 1 << random.IntN(8)
		if i%2 == 0 {
			damaged = damaged[:random.IntN(len(damaged))]
		}
		overwrite(t, name, damaged)
		readsBack(t, p.vault(t), ref, data)
		if !bytes.Equal(contents(t, name), intact) {
			t.Fatalf("the list %x was not rebuilt", damaged)
		}
	}
}

func TestOffloadAlwaysReadsBackAndUploadsOnlyIfNeeded(t *testing.T) {
	p, r2 := mockedBucket(t)
	v, _ := prepared(t, p)
	s := newShop(t)
	ref := s.add("a take")
	if _, err := v.Run(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	for method, want := range map[string]int{http.MethodPut: 0, http.MethodGet: 1} {
		requests := countRequests(r2, method)
		if err, n := s.offload(v, ref), requests(); err != nil || n != want {
			t.Errorf("%d %s requests: %v", n, method, err)
		}
	}

	// This bucket damages the file between the upload and the read-back.
	spoiling := httpServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead && strings.Contains(r.URL.Path, "/blobs/") {
			r2.Corrupt(objectKey("blobs", ref))
		}
		r2.ServeHTTP(w, r)
	})
	r2.Remove(objectKey("blobs", ref))
	code(t, s.offload(spoiling.vault(t), ref), cluster.Internal, "does not match its checksum")
}

func TestOffloadBesideBackupsAndPruning(t *testing.T) {
	p, _ := mockedBucket(t)
	v, _ := prepared(t, p)
	s, data := newShop(t), footage(300_000)
	ref := s.add(string(data))
	var group sync.WaitGroup
	group.Go(func() {
		if _, err := v.Run(t.Context(), s); err != nil {
			t.Error(err)
		}
	})
	if err := s.offload(v, ref); err != nil {
		t.Error(err)
	}
	group.Wait()

	// Another machine prunes without the tables. One file is in an expired backup, and one is in none.
	_, unlisted := offloadOne(t, v, []byte("in no manifest"))
	later := newShop(t)
	later.image.Made = later.image.Made.AddDate(1, 0, 0)
	if _, err := v.Run(t.Context(), later); err != nil {
		t.Fatal(err)
	}
	other := p.vault(t)
	if err := other.Thin(t.Context(), later.image.Made); err != nil {
		t.Fatal(err)
	}
	if left, err := other.List(t.Context()); err != nil || len(left) != 1 {
		t.Fatalf("%d backups are left: %v", len(left), err)
	}
	readsBack(t, other, ref, data)
	readsBack(t, other, unlisted, []byte("in no manifest"))
}

func TestIdentityFollowsTheContents(t *testing.T) {
	p, r2 := mockedBucket(t)
	_, err := p.vault(t).EnsureID(t.Context(), "w1")
	code(t, err, cluster.NotFound, "contains no backups")
	v, _ := prepared(t, p)
	_, err = v.EnsureID(t.Context(), "w2")
	code(t, err, cluster.Conflict, "different workshop")
	id, err := v.EnsureID(t.Context(), "w1")
	if err != nil || id == "" {
		t.Fatal(id, err)
	}
	if err := v.Relock(t.Context(), "another lock"); err != nil {
		t.Fatal(err)
	}
	if got, err := httpServer(t, r2.Clone().ServeHTTP).vault(t).EnsureID(t.Context(), "w1"); err != nil || got != id {
		t.Errorf("a copy with a new key has identity %q, want %q: %v", got, id, err)
	}
	empty, _ := mockedBucket(t)
	v, _ = prepared(t, empty)
	if got, err := v.EnsureID(t.Context(), "w1"); err != nil || got == id {
		t.Errorf("another bucket has identity %q: %v", got, err)
	}
}

func httpServer(t *testing.T, handler http.HandlerFunc) place {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return place{target: target(t, "s3:"+server.URL+"/films").With(backup.Keys{ID: "id", Secret: "secret"})}
}

func overwrite(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func contents(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// offloadingShop offloads and drops a file when a backup opens another one.
type offloadingShop struct {
	*shop
	vault   *backup.Vault
	dropped cluster.Ref
	once    sync.Once
}

func (s *offloadingShop) Open(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	s.once.Do(func() {
		if err := errors.Join(s.offload(s.vault, s.dropped), s.store.Remove(s.dropped)); err != nil {
			s.t.Error(err)
		}
	})
	return s.shop.Open(ctx, ref)
}

func TestFileOffloadedDuringABackupIsNotReadAgain(t *testing.T) {
	path := t.TempDir()
	v, _ := prepared(t, place{target: target(t, "dir:"+path), path: path})
	s := &offloadingShop{shop: newShop(t), vault: v}
	s.add("one") // A folder takes two files at a time, so these two hold back the third.
	s.add("two")
	s.dropped = s.add("three")
	if m, err := v.Run(t.Context(), s); err != nil || len(m.Blobs) != 3 {
		t.Errorf("%+v, %v", m, err)
	}
}

func TestBackupReplacesATruncatedOffloadedFile(t *testing.T) {
	path := t.TempDir()
	p := place{target: target(t, "dir:"+path), path: path}
	v, _ := prepared(t, p)
	s, ref := offloadOne(t, v, []byte("a take"))
	s.image.Offloaded = map[cluster.Ref]int64{ref: int64(len("a take"))}
	overwrite(t, p.file(objectKey("blobs", ref)), []byte("a t"))
	if _, err := p.vault(t).Run(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	readsBack(t, p.vault(t), ref, []byte("a take"))
}
