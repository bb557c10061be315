package blob_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
)

func TestRenderedResultsMayUsePartOfTheReserve(t *testing.T) {
	const mb, gb = 1 << 20, 1 << 30
	for name, c := range map[string]struct {
		free, total int64
		transit     bool
		full, fits  bool
	}{
		"89% of 100 GB":                   {11 * gb, 100 * gb, false, false, true},
		"91% of 100 GB":                   {9 * gb, 100 * gb, false, true, true},
		"96% of 100 GB":                   {4 * gb, 100 * gb, false, true, false},
		"the log's room on a 4 GB disk":   {250 * mb, 4 * gb, false, true, false},
		"89% of 1 GB":                     {113 * mb, gb, false, false, true},
		"91% of 1 GB":                     {92 * mb, gb, false, true, false},
		"99% of a GPU machine's 100 GB":   {gb, 100 * gb, true, true, true},
		"a GPU machine's last 200 MB too": {200 * mb, 100 * gb, true, true, false},
	} {
		d, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), Transit: c.transit, Space: func(string) (int64, int64, error) { return c.free, c.total, nil }})
		if err != nil {
			t.Fatal(err)
		}
		err = d.Fits(mb)
		if d.Full() != c.full || c.fits && err != nil || !c.fits && cluster.CodeOf(err) != cluster.NoSpace {
			t.Errorf("%s: Full() = %v, Fits() = %v", name, d.Full(), err)
		}
	}
}
