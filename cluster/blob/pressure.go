package blob

import "fmt"

// The use of the volume, in per cent, at which a server starts to free space, and
// the use that it aims for. With MinFree they scale as NewUntil does.
const (
	ShortAt    = 75
	RelievedAt = 65
)

// Short reports whether the disk is short of space: ShortAt per cent of it are used
// or reserved for files that are being written.
func (d *Dir) Short() (bool, error) {
	n, err := d.Excess(ShortAt)
	return n > 0, err
}

// Excess returns how many bytes must be freed to bring the volume down to a use in
// per cent, such as RelievedAt. It returns 0 if the use is at or below that.
func (d *Dir) Excess(percent int64) (int64, error) {
	free, total, err := d.cfg.Space(d.cfg.Path)
	if err != nil {
		return 0, fmt.Errorf("could not check free disk space: %w", err)
	}
	return max(0, d.keep(total, percent)+d.reserved.Load()-free), nil
}
