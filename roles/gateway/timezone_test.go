package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// At any moment the date in one of these zones differs from the date in UTC.
func TestPagesWithoutScriptsUseTheWorkshopsTimeZone(t *testing.T) {
	for _, name := range []string{"Pacific/Kiritimati", "Pacific/Pago_Pago"} {
		zone := cluster.TimeZoneNamed(name)
		w := open(t, options{visited: true, timeZone: func() cluster.TimeZone { return zone }})
		w.upload(ann, "/upload/image", part{"image", "plate.png", "x"}).want(t, 200)
		var file files.File
		w.machine.Files(func(t *files.Table) { file, _ = t.File(ann, files.Place{Area: files.Input, Name: "plate.png"}) })
		date := zone.In(time.UnixMilli(file.Created)).Format(time.DateOnly)
		if page := w.get(ann, "/user001/workshop/files").want(t, 200).body; !strings.Contains(page, ">"+date+"<") {
			t.Errorf("%s: the file is not dated %s: %s", name, date, page)
		}
		for _, path := range []string{"files", "waiting", ""} {
			if page := w.get(ann, "/user001/workshop/"+path).want(t, 200).body; !strings.Contains(page, "Time zone: "+name) {
				t.Errorf("the page %q does not name %s: %s", path, name, page)
			}
		}
	}
}
