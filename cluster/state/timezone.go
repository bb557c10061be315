package state

import (
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// OptionTimeZone is the key of the option that holds the IANA name of the workshop's time zone.
const OptionTimeZone = "time-zone"

// loadedZone caches the result of looking up a name in the zone database.
type loadedZone struct {
	name string
	zone cluster.TimeZone
}

// TimeZone returns the workshop's time zone. It is unset if the instructor has not chosen one or
// this build does not know the name. Like Settings, it must not be called while a table is being
// read.
func (m *Machine) TimeZone() cluster.TimeZone {
	option, _ := m.Settings().Option(OptionTimeZone)
	loaded := m.zone.Load()
	if loaded == nil || loaded.name != option.Value {
		loaded = &loadedZone{option.Value, cluster.TimeZoneNamed(option.Value)}
		m.zone.Store(loaded)
	}
	return loaded.zone
}

// inZone rewrites the end time of a class mode, which the audit stores as a UTC time of day, in
// the workshop's zone. The end is the first such time after the line was written.
func (a Audit) inZone(zone cluster.TimeZone) Audit {
	if a.Kind != KindSetClass || len(a.Names) != 2 || !zone.IsSet() {
		return a
	}
	written := time.UnixMilli(a.At).Add(-time.Minute) // the stored time has no seconds
	until, err := cluster.TimeZone{}.Or(time.UTC).Next(a.Names[1], written)
	if err != nil {
		return a
	}
	a.What = strings.Replace(a.What, a.Names[1]+" UTC", zone.Clock(until), 1)
	return a
}
