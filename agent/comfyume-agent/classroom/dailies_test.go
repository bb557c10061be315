package classroom

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestRepeatingTheHoursEditsTheOpenNight(t *testing.T) {
	now := time.Date(2026, time.March, 2, 22, 0, 0, 0, time.UTC)
	in := func(hours time.Duration) int64 { return now.Add(hours * time.Hour).UnixMilli() }
	open := status.Night{From: in(-4), Until: in(9)}
	for name, c := range map[string]struct {
		flags       dailies
		current     status.Night
		from, until int64
	}{
		"the same hours":   {dailies{From: "18:00", Until: "07:00", Budget: "4h"}, open, in(0), in(9)},
		"a later start":    {dailies{From: "23:00", Until: "07:00"}, open, in(1), in(9)},
		"tomorrow morning": {dailies{From: "09:00", Until: "12:00"}, open, in(11), in(14)},
		"no open night":    {dailies{From: "18:00", Until: "07:00"}, status.Night{}, in(20), in(33)},
	} {
		n, err := c.flags.night(now, c.current, cluster.TimeZone{}.Or(time.UTC))
		if err != nil || n.From != c.from || n.Until != c.until {
			t.Errorf("%s: got %s to %s, %v", name, time.UnixMilli(n.From).UTC(), time.UnixMilli(n.Until).UTC(), err)
		}
	}
}
