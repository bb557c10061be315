package backup_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

func TestIncompleteBackupDoesNotReplaceADaysCompleteOne(t *testing.T) {
	path := t.TempDir()
	v, _ := prepared(t, place{target: target(t, "dir:"+path), path: path})
	s := newShop(t)
	stored, lost := s.add("x"), cluster.Ref(strings.Repeat("1", 64))
	begin := s.image.Made
	backUp := func(after time.Duration, refs ...cluster.Ref) string {
		s.image.Made, s.image.Refs = begin.Add(after), refs
		s.image.Index++
		m, err := v.Run(t.Context(), s)
		if m == nil {
			t.Fatal(err)
		}
		return m.Name
	}
	backUp(0, stored)
	complete := backUp(time.Hour, stored)
	backUp(2*time.Hour, stored, lost)
	incomplete := backUp(3*time.Hour, stored, lost)
	newest := backUp(100*time.Hour, stored)

	if err := v.Thin(t.Context(), s.image.Made); err != nil {
		t.Fatal(err)
	}
	list, err := v.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var kept []string
	for _, h := range list {
		kept = append(kept, h.Name)
	}
	if want := []string{newest, incomplete, complete}; !slices.Equal(kept, want) {
		t.Errorf("kept %v, want %v", kept, want)
	}
}

func TestDismissingAnAbandonedBackupKeepsAnArchivedCourse(t *testing.T) {
	ctx, path, s := t.Context(), t.TempDir(), newShop(t)
	v, _ := prepared(t, place{target: target(t, "dir:"+path), path: path})
	archived, err := v.Run(ctx, s)
	if err != nil {
		t.Fatal(err)
	}
	s.image.Made = s.image.Made.AddDate(1, 0, 0)
	s.image.Index++
	_, err = v.Run(ctx, s)
	err = errors.Join(err, v.Pin(ctx, archived.Name), v.PinAbandoned(ctx, archived.Name, true), v.PinAbandoned(ctx, archived.Name, false))
	if err := errors.Join(err, v.Thin(ctx, s.image.Made)); err != nil {
		t.Fatal(err)
	}
	if _, err := v.Find(ctx, archived.Name); err != nil {
		t.Errorf("the course's backup is gone: %v", err)
	}
}
