package courses

import (
	"maps"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
)

func TestLessonStepsOutlastTheirCourse(t *testing.T) {
	t.Parallel()
	w := open(t)
	plate := classroom.Input{Name: "plate.png", Ref: w.put("plate"), Size: 5}
	teach := func(steps ...string) {
		w.do(&classroom.SetLesson{Name: "Light"})
		var lesson *classroom.Lesson
		w.machine.Classroom(func(t *classroom.Table) { lesson = t.Lesson() })
		for _, flow := range steps {
			step := classroom.Handout{Name: lesson.Name, Data: comfy.Pack([]byte(flow)), Size: int64(len(flow)), Inputs: []classroom.Input{plate}}
			w.do(&classroom.HandOut{Handout: step, Lesson: lesson.Since, Form: flow})
		}
	}
	archive := func() {
		w.must(w.api.End(w.ctx, Ending{Now: true}))
		w.check(w.work())
	}
	teach("soft", "hard")
	w.do(&classroom.HandOut{Handout: classroom.Handout{Name: "Not a step", Data: comfy.Pack([]byte("{}")), Size: 2}})
	archive()
	teach("soft", "harder") // The next course repeats one step, and changes the other.
	archive()

	got, own := map[string]string{}, w.rowsOf("instructor")
	for _, doc := range own.Docs {
		got[doc.Path] = w.read(doc.Ref)
	}
	want := map[string]string{
		"workflows/Lessons/Light, step 1.json":     "soft",
		"workflows/Lessons/Light, step 2.json":     "hard",
		"workflows/Lessons/Light, step 2 (2).json": "harder",
	}
	if !maps.Equal(got, want) {
		t.Errorf("the instructor has %v, want %v", got, want)
	}
	if !slices.ContainsFunc(own.Files, func(f files.File) bool { return f.Place.Name == plate.Name && f.Ref == plate.Ref }) {
		t.Errorf("the steps' input file isn't among %v", own.Files)
	}
}
