package blob_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/blob"
)

func TestDiskIsShortAboveThreeQuarters(t *testing.T) {
	for _, c := range []struct {
		free, minFree, excess int64
		short                 bool
	}{
		{free: 400},
		{free: 250, excess: 100},
		{free: 249, excess: 101, short: true},
		{free: 0, excess: 350, short: true},
		{free: 100, minFree: 20},
		{free: 49, minFree: 20, excess: 21, short: true},
	} {
		d, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), MinFree: c.minFree, Space: func(string) (int64, int64, error) { return c.free, 1000, nil }})
		if err != nil {
			t.Fatal(err)
		}
		if short, err := d.Short(); err != nil || short != c.short {
			t.Errorf("%+v: Short() = %v, %v", c, short, err)
		}
		if excess, err := d.Excess(blob.RelievedAt); err != nil || excess != c.excess {
			t.Errorf("%+v: Excess() = %d, %v", c, excess, err)
		}
	}
}
