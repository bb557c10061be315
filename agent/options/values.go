package options

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/cluster"
)

// readable reports whether a value from the table is one that this build writes.
func readable(key, v string) bool {
	var err error
	switch key {
	case keyOutputs, keyTemp:
		var d time.Duration
		if d, err = time.ParseDuration(v); d < 0 || d == 0 && key == keyTemp {
			return false
		}
	case keyWaiting:
		_, err = strconv.ParseUint(v, 10, 31)
	case keyDomain:
		return sitename.Valid(v)
	case keyTimeZone:
		return cluster.TimeZoneNamed(v).IsSet()
	case keyTemplates:
		return filepath.IsAbs(v)
	}
	return err == nil
}

func invalid(format string, args ...any) error {
	return cluster.Errorf(cluster.Invalid, format, args...)
}

// number reads a whole number.
func number(text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 0 {
		return 0, invalid("%q is not a valid number. Enter a whole number such as 20, or 0 for no limit.", text)
	}
	return n, nil
}

const day = 24 * time.Hour

// days reads a number of days, or a time as the command line has it.
func days(text string) (time.Duration, error) {
	bare := strings.TrimSpace(strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(text, "s"), "day"), "d"))
	if n, err := strconv.ParseFloat(bare, 64); err == nil && n >= 0 && n <= 10_000 {
		return time.Duration(n*24*60) * time.Minute, nil
	}
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return d, nil
	}
	return 0, invalid("%q is not a number of days. Enter a number such as 30.", text)
}

// inDays is a time as people read it.
func inDays(d time.Duration) string {
	return strconv.FormatFloat(float64(d.Round(time.Minute))/float64(day), 'f', -1, 64)
}

// written is a time as the command line has it: 720h.
func written(d time.Duration) string {
	if d%time.Hour == 0 {
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return d.String()
}

func keepOutputs(text string) (string, error) {
	d, err := days(text)
	if err == nil && d > 0 && d < day {
		err = invalid("Results must be kept for at least one day. Enter 0 to keep them forever.")
	}
	return written(d), err
}

func keepTemp(text string) (string, error) {
	d, err := days(text)
	if err == nil && d < time.Hour {
		err = invalid("Previews must be kept for at least one hour (0.05 days).")
	}
	return written(d), err
}

// gigabytes reads a size: a bare number is one of GB.
func gigabytes(text string) (int64, error) {
	if n, err := strconv.ParseFloat(text, 64); err == nil {
		text = fmt.Sprintf("%f GB", n)
	}
	n, err := humanize.ParseBytes(text)
	if err != nil || n > 1<<50 {
		return 0, invalid("%q is not a valid size. Enter a number of GB such as 50, or 0 for no limit.", text)
	}
	return int64(n), nil
}

// webName takes a name, also out of an address.
func (o *Options) webName(text string) (string, error) {
	name := strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(text, "https://"), "http://"), "/"))
	if !sitename.Valid(name) || !strings.Contains(name, ".") {
		return "", invalid("%q is not a valid domain name. Enter a name such as comfy.example.net, without a port.", text)
	}
	return name, o.covers(name)
}

func (o *Options) folder(ctx context.Context, path string) (string, error) {
	if !filepath.IsAbs(path) {
		return "", invalid("%q is not an absolute path. Enter a path such as /srv/templates.", path)
	}
	return filepath.Clean(path), o.found(ctx, path)
}

func (o *Options) first(name string) (string, error) {
	name = strings.TrimSuffix(name, ".json")
	if all := o.opens(); !slices.Contains(all, name) {
		return "", invalid("%q can't be the default template. Choose one of: %s.", name, strings.Join(all, ", "))
	}
	return name, nil
}
