package blob

import "fmt"

// UploadsUntil is the use of the volume, in per cent, that large uploads may bring it to. The
// space between this and NewUntil is kept for results.
const UploadsUntil = 80

// Headroom returns how many bytes can be written before the volume reaches a use in per cent. It
// is negative above that use. Unlike Excess, it ignores reservations.
func (d *Dir) Headroom(percent int64) (int64, error) {
	free, total, err := d.cfg.Space(d.cfg.Path)
	if err != nil {
		return 0, fmt.Errorf("could not check free disk space: %w", err)
	}
	return free - d.keep(total, percent), nil
}
