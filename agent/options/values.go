package options

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/dynamicvram"
	"github.com/ahelme/comfyume/agent/internal/frontends"
	"github.com/ahelme/comfyume/agent/internal/typed"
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
	case KeyOffload:
		return v == "true" || v == "false"
	case dynamicvram.Key:
		return slices.Contains(dynamicvram.Values(), v)
	case frontends.Key:
		return frontends.IsVersion(v)
	case keyTemplates:
		return filepath.IsAbs(v)
	}
	return err == nil
}

func invalid(format string, args ...any) error {
	return cluster.Errorf(cluster.Invalid, format, args...)
}

func parseDynamicVRAM(text string) (string, error) {
	if value := strings.ToLower(text); readable(dynamicvram.Key, value) {
		return value, nil
	}
	return "", invalid("%.40q is not a valid choice. Enter on, no-compiler or off.", text)
}

const day = typed.Day

// days reads a duration to the minute. A number alone counts in days.
func days(text string) (time.Duration, error) {
	d, err := typed.Duration(text, day)
	if d >= time.Minute { // less must not round to 0, which means forever
		d = d.Round(time.Minute)
	}
	return d, err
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

// gigabytes reads a size. A number alone counts in GB.
func gigabytes(text string) (int64, error) { return typed.Size(text, typed.GB) }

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
