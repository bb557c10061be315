package classroom_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

// class is a table whose clock goes on with each command.
type class struct {
	*classroom.Table
	now int64
}

func (c *class) do(cmd cluster.Command) (answer any, code cluster.Code) {
	c.now += 10
	change, err := c.Plan(cmd, c.now, "mia")
	if err != nil {
		return nil, cluster.CodeOf(err)
	}
	return change(), ""
}

func rain() classroom.Handout {
	return classroom.Handout{Name: "Rain on glass", Data: []byte("packed"), Size: 9}
}

// A lesson's steps are numbered, each workflow is one of them once, and a run that comes
// late belongs to its own lesson or to none.
func TestStepsOfALesson(t *testing.T) {
	c := &class{Table: classroom.New()}
	step := func(form string) *classroom.HandOut {
		return &classroom.HandOut{Handout: rain(), Lesson: c.Lesson().Since, Form: form}
	}
	c.do(&classroom.HandOut{Handout: rain()})
	c.do(&classroom.SetLesson{Name: "Light"})
	for _, want := range []struct {
		form string
		code cluster.Code
	}{{"a", ""}, {"b", ""}, {"a", cluster.Conflict}, {"", cluster.Conflict}, {"c", ""}} {
		if _, code := c.do(step(want.form)); code != want.code {
			t.Errorf("step %q: %q, want %q", want.form, code, want.code)
		}
	}
	c.do(&classroom.Recall{Number: 3})
	if _, code := c.do(step("b")); code != cluster.Conflict {
		t.Errorf("a step that was recalled comes back: %q", code)
	}
	late := step("d")
	c.do(&classroom.SetLesson{Name: "Light"})
	if _, code := c.do(late); code != cluster.Conflict {
		t.Errorf("a run of the last lesson becomes a step of this one: %q", code)
	}
	c.do(step("a"))
	c.do(&classroom.SetLesson{Undo: true})
	if _, code := c.do(late); code != cluster.Conflict {
		t.Errorf("a step without a lesson: %q", code)
	}
	var got []int64
	for _, h := range c.Handouts() {
		got = append(got, h.Number*10+h.Step)
	}
	if want := []int64{10, 21, 43, 51}; !slices.Equal(got, want) {
		t.Errorf("handouts and their steps: %v, want %v", got, want)
	}
}

// Nothing gets into everybody's folders that could not stand there.
func TestNamesOfHandouts(t *testing.T) {
	c := &class{Table: classroom.New()}
	for name, ok := range map[string]bool{
		"Rain": true, "Été 50% #1": true, strings.Repeat("x", classroom.MaxName): true,
		"": false, "a/b": false, `a\b`: false, ".hidden": false, " a": false, "a\n": false, strings.Repeat("x", classroom.MaxName+1): false,
	} {
		h := rain()
		h.Name = name
		if _, code := c.do(&classroom.HandOut{Handout: h}); (code == "") != ok {
			t.Errorf("workflow %q: %q", name, code)
		}
	}
	ref := cluster.Ref(strings.Repeat("ab", 32))
	for name, ok := range map[string]bool{"a.png": true, "clipspace/a.png": true, "": false, "/a.png": false, "a//b.png": false, "../a.png": false, "a/..": false, "a/": false} {
		h := rain()
		h.Inputs = []classroom.Input{{Name: name, Ref: ref}}
		if _, code := c.do(&classroom.HandOut{Handout: h}); (code == "") != ok {
			t.Errorf("file %q: %q", name, code)
		}
	}
}
