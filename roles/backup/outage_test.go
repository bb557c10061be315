package backup_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// failWithin expects a read to fail as unavailable within a limit of virtual time.
func failWithin(t *testing.T, limit time.Duration, read func() error) {
	t.Helper()
	begin := time.Now()
	code(t, read(), cluster.Unavailable, "can't be reached right now")
	if took := time.Since(begin); took > limit {
		t.Errorf("the error took %s, want at most %s", took, limit)
	}
}

func openMany(t *testing.T, v *backup.Vault, ref cluster.Ref) func() error {
	return func() (err error) {
		for range 200 {
			if _, err = v.Stream(t.Context(), ref); err == nil {
				break
			}
		}
		return err
	}
}

func TestOutageCostsOneTimeout(t *testing.T) {
	for _, fault := range []s3test.Fault{s3test.Stall, s3test.DropRequest, s3test.Unavailable} {
		inVirtualTime(t, func(t *testing.T, p place, r2 *s3test.R2) {
			v, _ := prepared(t, p)
			data := footage(100)
			_, ref := offloadOne(t, v, data)
			for _, untilNextRead := range []time.Duration{20 * time.Second, time.Hour} {
				r2.Inject(func(*http.Request) s3test.Fault { return fault })
				failWithin(t, 16*time.Second, openMany(t, v, ref))
				failWithin(t, 0, openMany(t, v, ref))
				time.Sleep(10 * time.Minute)
				failWithin(t, 2*time.Second, openMany(t, v, ref))
				r2.Inject(nil)
				time.Sleep(untilNextRead)
				readsBack(t, v, ref, data)
			}
		})
	}
}

func TestBucketThatGoesSilentDuringAReadCostsOneTimeout(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, p place, r2 *s3test.R2) {
		var silent atomic.Bool
		p.target = p.target.Through(directTransport{http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if silent.Load() {
				<-r.Context().Done()
				panic(http.ErrAbortHandler)
			}
			r2.ServeHTTP(w, r)
		})})
		v, _ := prepared(t, p)
		data := footage(2 * segment)
		_, ref := offloadOne(t, v, data)
		reading, waiting := openStream(t, v, ref), openStream(t, v, ref)
		if _, err := reading.ReadAt(make([]byte, 1), segment); err != nil {
			t.Fatal(err)
		}
		silent.Store(true)
		failWithin(t, 15*time.Second, func() error { _, err := io.ReadAll(reading); return err })
		failWithin(t, 2*time.Second, func() error { _, err := io.ReadAll(waiting); return err })
		failWithin(t, time.Second, openMany(t, v, ref))
		silent.Store(false)
		time.Sleep(time.Minute)
		readsBack(t, v, ref, data)
	})
}

func TestOneCallerOrFileDoesNotCauseAnOutage(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, p place, r2 *s3test.R2) {
		v, _ := prepared(t, p)
		data := footage(100)
		_, ref := offloadOne(t, v, data)
		_, missing := offloadOne(t, v, []byte("missing"))
		_, stuck := offloadOne(t, v, []byte("stuck"))
		r2.Remove(objectKey("blobs", missing))
		closed := openStream(t, v, stuck)
		stall := func(names ...string) {
			r2.Inject(func(r *http.Request) s3test.Fault {
				for _, name := range names {
					if strings.HasSuffix(r.URL.Path, name) {
						return s3test.Stall
					}
				}
				return s3test.NoFault
			})
		}
		_, err := v.Stream(t.Context(), missing)
		code(t, err, cluster.NotFound, "missing from the backup bucket")

		stall(string(stuck), "comfyume-backup.json") // so a probe could not end an outage
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := v.Stream(impatient, stuck); err == nil {
			t.Error("a stalled file was opened")
		}
		go func() { _, _ = closed.Read(make([]byte, 1)) }() // Close interrupts it.
		synctest.Wait()
		if err := closed.Close(); err != nil {
			t.Fatal(err)
		}
		readsBack(t, v, ref, data)

		stall(string(stuck))
		for range 2 {
			failWithin(t, 15*time.Second, func() error { _, err := v.Stream(t.Context(), stuck); return err })
			readsBack(t, v, ref, data)
		}
	})
}

func TestPausedReaderIsNotAnOutage(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, p place, _ *s3test.R2) {
		v, _ := prepared(t, p)
		_, ref := offloadOne(t, v, footage(2*segment))
		f := openStream(t, v, ref)
		for range 2 {
			if _, err := io.CopyN(io.Discard, f, segment); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Hour)
		}
	})
}
