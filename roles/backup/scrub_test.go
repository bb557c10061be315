package backup_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// scrubFor runs background verification for a time, and returns what it reported.
func scrubFor(t *testing.T, v *backup.Vault, period, length time.Duration) (damaged int, failures []error) {
	ctx, cancel := context.WithTimeout(t.Context(), length)
	defer cancel()
	v.Scrub(ctx, backup.ScrubConfig{
		Period: period, Workshop: func() string { return "w1" }, Skip: func() bool { return false },
		Report: func(n int, err error) {
			damaged += n
			if err != nil {
				failures = append(failures, err)
			}
		},
	})
	return damaged, failures
}

// countReads records when each file is read.
func countReads(r2 *s3test.R2) map[string][]time.Time {
	reads := map[string][]time.Time{}
	r2.Inject(func(r *http.Request) s3test.Fault {
		if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/films/blobs/") {
			reads[r.URL.Path] = append(reads[r.URL.Path], time.Now())
		}
		return s3test.NoFault
	})
	return reads
}

// backUpFiles backs up files of random sizes, without touching the disk.
func backUpFiles(t *testing.T, v *backup.Vault, count, maxSize int) (*shop, *backup.Manifest) {
	t.Helper()
	s, random := newShop(t), rand.New(rand.NewPCG(1, 2))
	for i := range count {
		data := fmt.Appendf(make([]byte, random.IntN(maxSize)), "%d", i)
		s.image.Docs = append(s.image.Docs, backup.Doc{Path: fmt.Sprint("user001/documents/", i), Data: data})
	}
	m, err := v.Run(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	return s, m
}

func TestMonthOfVerificationReadsEachFileWeekly(t *testing.T) {
	race.SkipSlow(t)
	inVirtualTime(t, func(t *testing.T, p place, r2 *s3test.R2) {
		p.target = p.target.WithPartSize(1 << 20)
		v, _ := prepared(t, p)
		_, m := backUpFiles(t, v, 200, 200<<10)
		reads, began, before := countReads(r2), time.Now(), r2.Sent()
		busiest := int64(0)
		for range 30 { // restarted every day, after being off for two hours
			morning := r2.Sent()
			if damaged, failures := scrubFor(t, p.vault(t), week, 22*time.Hour); damaged > 0 || failures != nil {
				t.Fatal(damaged, failures)
			}
			time.Sleep(2 * time.Hour)
			busiest = max(busiest, r2.Sent()-morning)
		}
		ratio, share := float64(r2.Sent()-before)/float64(m.Bytes()), float64(busiest)/float64(m.Bytes())
		t.Logf("stored=%d read=%d ratio=%.2f busiest_day=%.2f", m.Bytes(), r2.Sent()-before, ratio, share)
		if ratio < 4 || ratio > 4.7 || share > 0.25 || len(reads) != len(m.Blobs) {
			t.Errorf("read %d of %d files: %.2f times the stored size, and %.2f on one day", len(reads), len(m.Blobs), ratio, share)
		}
		for name, times := range reads {
			last := began
			for i, at := range append(times, time.Now()) {
				if gap := at.Sub(last); gap > week+6*time.Hour || i > 0 && i < len(times) && gap < week-6*time.Hour {
					t.Errorf("%s was read after %s", name, gap)
				}
				last = at
			}
		}
	})
}

func TestMachinesWithOneTargetShareTheVerification(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, p place, r2 *s3test.R2) {
		v, _ := prepared(t, p)
		_, m := backUpFiles(t, v, 30, 10)
		reads := countReads(r2)
		var both sync.WaitGroup
		for _, v := range []*backup.Vault{v, p.vault(t)} {
			both.Go(func() { scrubFor(t, v, day, day+90*time.Second) })
			time.Sleep(20 * time.Minute)
		}
		both.Wait()
		total := 0
		for _, times := range reads {
			total += len(times)
		}
		if len(reads) != len(m.Blobs) || total > len(m.Blobs)+3 {
			t.Errorf("%d reads of %d of the %d files", total, len(reads), len(m.Blobs))
		}
	})
}

func TestBackgroundVerificationTellsAnOutageFromDamage(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, p place, r2 *s3test.R2) {
		v, key := prepared(t, p)
		s, m := backUpFiles(t, v, 10, 10)
		outage := func(length time.Duration) (int, []error) {
			end := time.Now().Add(length)
			r2.Inject(func(*http.Request) s3test.Fault {
				if time.Now().Before(end) {
					return s3test.DropRequest
				}
				return s3test.NoFault
			})
			return scrubFor(t, v, day, 3*time.Hour)
		}
		if damaged, failures := outage(4 * time.Minute); damaged > 0 || failures != nil {
			t.Errorf("a short outage: %d damaged, %v", damaged, failures)
		}
		damaged, failures := outage(time.Hour)
		if damaged > 0 || len(failures) == 0 {
			t.Fatalf("a long outage: %d damaged, %v", damaged, failures)
		}
		code(t, failures[0], cluster.Unavailable, "is not responding")

		for _, name := range []string{r2.Keys("blobs/")[0], m.Table.File, m.Secrets.File} {
			r2.Corrupt(name)
		}
		if damaged, failures := scrubFor(t, v, day, day+2*time.Hour); damaged < 3 || failures != nil || len(r2.Keys("quarantine/")) != 3 {
			t.Fatalf("quarantined %q, %v", r2.Keys("quarantine/"), failures)
		}
		s.image.Index++
		m, err := v.Run(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		if bad, err := v.Verify(t.Context(), m); err != nil || len(bad) > 0 {
			t.Errorf("after the next backup: %v, %v", bad, err)
		}
		if _, err := v.OpenSecrets(t.Context(), m, key); err != nil {
			t.Error(err)
		}
	})
}
