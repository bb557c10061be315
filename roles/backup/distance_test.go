package backup

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

func TestBucketIsDistantOnlyIfEveryReadIsSlow(t *testing.T) {
	for name, c := range map[string]struct {
		millis []time.Duration
		err    error
		want   bool
	}{
		"near":            {[]time.Duration{40}, nil, false},
		"slow to connect": {[]time.Duration{900, 300, 60}, nil, false},
		"far":             {[]time.Duration{1200, 310, 300}, nil, true},
		"far and empty":   {[]time.Duration{1200, 310, 300}, cluster.Errorf(cluster.NotFound, "no such file"), true},
		"failing":         {[]time.Duration{1200}, errors.New("connection reset"), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			reads := 0
			got := isAlwaysSlow(t.Context(), func(context.Context) error {
				time.Sleep(c.millis[reads] * time.Millisecond)
				reads++
				return c.err
			})
			if got != c.want || reads != len(c.millis) {
				t.Errorf("%s: got %v after %d reads", name, got, reads)
			}
		})
	}
}
