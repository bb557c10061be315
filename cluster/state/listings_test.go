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
	do(&state.SetLevel{Level: state.Level}, &classroom.PutTemplate{Name: "rain", Data: []byte("a")}, &classroom.SetTemplateTitle{Name: "rain", Title: "Rain"},
		&classroom.SetTemplateThumbnail{Name: "rain", Thumbnail: ref, Version: ref}, &course.End{})
	_, fingerprint := m.CourseRecords()
	do(&course.Archive{Course: course.Archived{Backup: "b", Key: "k"}, Fingerprint: fingerprint})
	m.Classroom(func(table *classroom.Table) {
		if stored := table.StoredTemplates(); len(stored) != 1 || string(stored[0].Data) != "a" {
			t.Errorf("stored templates = %v", stored)
		}
		if want := []classroom.Listing{{Name: "rain", Title: "Rain", Thumbnail: ref, Version: ref}}; !slices.Equal(table.Listings(), want) {
			t.Errorf("listings = %v", table.Listings())
		}
	})
}
