package roster

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/state"
)

// CheckCourse refuses to add people to a course that has ended, because they would be archived with it.
func CheckCourse(m *state.Machine) error {
	if m.Course().HasEnded() {
		return cluster.Errorf(cluster.Conflict, "The course has ended. %s", cure.NextCourse.Say())
	}
	return nil
}
