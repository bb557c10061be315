package roster

import (
	"net/http"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/people"
)

func TestPeopleJoinOnlyTheNextCourse(t *testing.T) {
	w := open(t)
	w.do(&people.Put{Name: "user001", Hash: "h"}, &course.End{})
	w.ask("people", `{"count":1}`, http.StatusConflict)

	_, fingerprint := w.CourseRecords()
	archived := course.Archived{Backup: "b", Key: "k", People: []course.Participant{{User: "user001", Record: cluster.Ref(fingerprint)}}}
	w.do(&course.Archive{Course: archived, Fingerprint: fingerprint}, &course.Edit{Title: new("Autumn")})
	numbered, named := w.ask("people", `{"count":1}`, http.StatusOK)[0], w.ask("people", `{"people":[{"name":"user001"}]}`, http.StatusOK)[0]
	if numbered.User != "user002" || numbered.Course != "Autumn" || named.Error != "" || named.Restored {
		t.Errorf("got %+v and %+v", numbered, named)
	}
}
