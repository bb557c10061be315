package classroom_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

func edit(table *classroom.Table, commands ...cluster.Command) error {
	for _, c := range commands {
		apply, err := table.Plan(c, 1, "admin")
		if err != nil {
			return err
		}
		apply()
	}
	return nil
}

func TestTitleAndThumbnailAreIndependent(t *testing.T) {
	image, version := cluster.Ref(strings.Repeat("a", 64)), cluster.Ref(strings.Repeat("b", 64))
	table := classroom.New()
	err := edit(table, &classroom.SetTemplateTitle{Name: "rain", Title: "Rain"}, &classroom.SetTemplateTitle{Name: "fog", Title: "Fog"},
		&classroom.SetTemplateThumbnail{Name: "rain", Thumbnail: image, Version: version}, &classroom.SetTemplateTitle{Name: "rain"}, &classroom.SetTemplateTitle{Name: "fog"})
	table = classroom.Restore(table.Snapshot())
	if want := []classroom.Listing{{Name: "rain", Thumbnail: image, Version: version}}; err != nil || !slices.Equal(table.Listings(), want) {
		t.Errorf("listings = %v, %v", table.Listings(), err)
	}
	if !slices.Equal(table.Refs(), []cluster.Ref{image}) {
		t.Errorf("clean-up and backups keep %v", table.Refs())
	}
	for _, c := range []cluster.Command{
		&classroom.SetTemplateTitle{Name: "a/b", Title: "Rain"},
		&classroom.SetTemplateTitle{Name: "rain", Title: strings.Repeat("é", classroom.MaxTemplateTitle+1)},
		&classroom.SetTemplateThumbnail{Name: "rain", Thumbnail: image},
	} {
		if err := edit(table, c); cluster.CodeOf(err) != cluster.Invalid {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestListingsOfDeletedTemplatesMakeRoom(t *testing.T) {
	full := classroom.Snapshot{Folders: []classroom.Folder{{Templates: []classroom.Template{{Name: "0007.json"}}}}}
	for i := range 2 * classroom.MaxTemplates {
		full.Listings = append(full.Listings, classroom.Listing{Name: fmt.Sprintf("%04d", i), Title: "Old"})
	}
	table := classroom.Restore(full)
	err := edit(table, &classroom.SetTemplateTitle{Name: "rain", Title: "Rain"})
	if want := []classroom.Listing{{Name: "0007", Title: "Old"}, {Name: "rain", Title: "Rain"}}; err != nil || !slices.Equal(table.Listings(), want) {
		t.Errorf("%d listings, %v", len(table.Listings()), err)
	}
}
