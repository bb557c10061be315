package agent

import (
	"log/slog"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestServerStaysReadyBetweenCourses(t *testing.T) {
	m := state.New(slog.New(slog.DiscardHandler))
	check := checkCourseAccounts(m, func() error { return nil })
	if _, err := check.Do(t.Context()); err == nil {
		t.Error("a new workshop without accounts is ready")
	}
	_, fingerprint := m.CourseRecords()
	for i, cmd := range []cluster.Command{&course.End{}, &course.Archive{Course: course.Archived{Backup: "b", Key: "k"}, Fingerprint: fingerprint}} {
		raw, err := state.Encode(cmd, "", "admin")
		if err != nil {
			t.Fatal(err)
		}
		m.Apply(uint64(i+1), 1, [][]byte{raw})
	}
	if _, err := check.Do(t.Context()); err != nil {
		t.Error(err)
	}
}
