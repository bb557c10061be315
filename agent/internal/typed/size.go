package typed

import (
	"regexp"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Units for a size that is typed without one.
const (
	MB = 1_000_000
	GB = 1_000_000_000
)

const maxSize = 1 << 50

var (
	sizeKind    = kind{"size", "a value such as 20GB or 64MiB"}
	sizePattern = regexp.MustCompile(`(?i)^(` + numberPattern + `) ?(?:([kmgtp])(i?)b?|(kilo|mega|giga|tera)bytes?|(b|bytes?))?$`)
	perSecond   = regexp.MustCompile(`(?i) ?/ ?s(ec)?$`)
)

// Size reads a number of bytes, such as 20GB, 1,5 GB or 64MiB. A number alone counts in unit.
func Size(text string, unit int64) (int64, error) { return size(clean(text), unit, decimalPoint) }

// Speed reads bytes per second, such as 20 MB/s. A number alone counts in MB/s.
func Speed(text string) (int64, error) {
	text = perSecond.ReplaceAllString(clean(text), "")
	if strings.HasSuffix(text, "Mb") || strings.HasSuffix(text, "Gb") {
		return 0, cluster.Errorf(cluster.Invalid, "%.40q could mean bits or bytes: use bytes, such as 20 MB/s", text)
	}
	return Size(text, MB)
}

// SizeOrBytes is Size for flags to which scripts pass a plain number of bytes. A number alone
// that is less than a megabyte was probably meant as GB, so it is refused.
func SizeOrBytes(text string) (int64, error) {
	text = clean(text)
	if onlyNumber.MatchString(text) {
		if n, err := sizeKind.parseNumber(text, text, english); err == nil && n.Sign() > 0 {
			if value, _ := n.Float64(); value < MB {
				return 0, cluster.Errorf(cluster.Invalid, "%q has no unit: use a value such as %[1]sGB", text)
			}
		}
	}
	return Size(text, 1)
}

// StartupSize reads a size in a startup setting. Existing settings files must keep working, so a
// number alone is bytes, 1,024 is a whole number and 1.000 is one.
func StartupSize(text string) (int64, error) { return size(clean(text), 1, english) }

func size(text string, unit int64, decide convention) (int64, error) {
	m := sizePattern.FindStringSubmatch(text)
	if m == nil {
		return 0, sizeKind.invalid(text)
	}
	if prefix := strings.ToLower(m[2] + m[4]); prefix != "" {
		base := int64(1000)
		if m[3] != "" {
			base = 1024
		}
		unit = base
		for range strings.IndexByte("kmgtp", prefix[0]) {
			unit *= base
		}
	} else if m[5] != "" {
		unit = 1
	}
	n, err := sizeKind.parseNumber(text, m[1], decide)
	if err != nil {
		return 0, err
	}
	return sizeKind.scale(text, n, unit, maxSize)
}
