package cut

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestSnapshotHasTheSavedTrimsAndTheMovedJoins(t *testing.T) {
	whole, continued := shot{Out: 25, Rate: stillRate}, shot{In: 1, Out: 25, Rate: stillRate}
	line := layOut("", []Clip{clipOf(whole), clipOf(continued), clipOf(continued)})
	line.moveJoins([]int{2})
	raw, err := line.Snapshot()
	var saved snapshot
	if err != nil || json.Unmarshal(raw, &saved) != nil || !slices.Equal(saved.Joins, []int{2}) || !slices.Equal(saved.Shots, []shot{whole, continued, continued}) {
		t.Errorf("the snapshot is %s, %v", raw, err)
	}
}
