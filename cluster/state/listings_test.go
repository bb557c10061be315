package state_test

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestTemplateListingsStayForTheNextCourse(t *testing.T) {
	m := state.New(quiet())
	do := func(commands ...cluster.Command) {
		t.Helper()
		for _, c := range commands {
			if _, err := apply(t, m, c, ""); err != nil {
				t.Fatalf("%T: %v", c, err)
			}
		}
	}
	do(&state.SetLevel{Level: state.Level}, &classroom.SetTemplateTitle{Name: "rain", Title: "Rain"},
		&classroom.SetTemplateThumbnail{Name: "rain", Thumbnail: ref, Version: ref}, &course.End{})
	_, fingerprint := m.CourseRecords()
	do(&course.Archive{Course: course.Archived{Backup: "b", Key: "k"}, Fingerprint: fingerprint})
	m.Classroom(func(table *classroom.Table) {
		if want := []classroom.Listing{{Name: "rain", Title: "Rain", Thumbnail: ref, Version: ref}}; !slices.Equal(table.Listings(), want) {
			t.Errorf("listings = %v", table.Listings())
		}
	})
}
