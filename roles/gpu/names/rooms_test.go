package names

import (
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

func TestReusedUsernameGetsNewFolders(t *testing.T) {
	times := map[cluster.User]int{}
	plain := NewRooms([]byte("key"), "gpu/0")
	rooms := plain.WithArchives(func(u cluster.User) int { return times[u] })
	seen := map[string]bool{}
	var earlier []string
	for course := range 3 {
		times["ann"] = course
		for _, folder := range []string{rooms.Saved("ann"), rooms.inputs("ann"), rooms.results("ann", []byte("{}"), nil)} {
			if seen[folder] {
				t.Errorf("course %d reuses %s", course, folder)
			}
			seen[folder] = true
		}
		for _, listed := range earlier {
			if _, _, offered := rooms.Whose(listed); offered || !rooms.Archived(listed) {
				t.Errorf("course %d does not treat %s as archived", course, listed)
			}
		}
		listed := rooms.Saved("ann") + "/face.safetensors"
		if u, _, _ := rooms.Whose(listed); u != "ann" || rooms.Archived(listed) {
			t.Errorf("course %d does not treat %s as ann's", course, listed)
		}
		earlier = append(earlier, listed)
	}
	if rooms.Saved("teacher") != plain.Saved("teacher") {
		t.Error("someone who was never archived lost their folder")
	}
	if rooms.Archived(NewRooms([]byte("other"), "").Saved("ann") + "/face.safetensors") {
		t.Error("another machine's file counts as archived")
	}
}
