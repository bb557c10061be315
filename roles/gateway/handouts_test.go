package gateway_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
)

// give hands a workflow out, with the files that it loads.
func (w *world) give(name, text string, to []cluster.User, inputs ...classroom.Input) {
	w.t.Helper()
	w.do(&classroom.HandOut{Handout: classroom.Handout{Name: name, Data: comfy.Pack([]byte(text)), Size: int64(len(text)), To: to, Inputs: inputs}})
}

// class lists what somebody has in the folder Class.
func (w *world) class(u cluster.User) (out []string) {
	w.t.Helper()
	var all []string
	w.get(u, "/api/userdata?dir=workflows&recurse=true").want(w.t, 200).json(w.t, &all)
	for _, p := range all {
		if name, ok := strings.CutPrefix(p, "Class/"); ok {
			out = append(out, name)
		}
	}
	return out
}

func inClass(name string) string { return "/api/userdata/" + encodeComponent("workflows/Class/"+name) }

// What the instructor hands out stands among everybody's workflows, and is theirs to change:
// it never takes the place of one of theirs, nor does it come back when they deleted it.
func TestHandoutsAreOnesOwnToChange(t *testing.T) {
	w := open(t, options{visited: true})
	w.post(ann, inClass("01 Rain.json"), `"ann's own"`).want(t, 200)
	w.give("Rain", `{"nodes":[]}`, nil)
	w.give("Only Bob's", `{"nodes":[],"for":"bob"}`, []cluster.User{bob})
	if d := cmp.Diff([]string{"01 Rain (2).json", "01 Rain.json"}, w.class(ann)); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff([]string{"01 Rain.json", "02 Only Bob's.json"}, w.class(bob)); d != "" {
		t.Error(d)
	}
	if a := w.get(ann, inClass("01 Rain.json")).want(t, 200); a.body != `"ann's own"` {
		t.Errorf("the handout is in the place of ann's: %s", a.body)
	}
	w.get(ann, inClass("02 Only Bob's.json")).want(t, 404)

	// Saved over, renamed, deleted: each as if it were a file of theirs.
	w.post(bob, inClass("01 Rain.json")+"?overwrite=false", `"bob's"`).want(t, 409)
	w.post(bob, inClass("01 Rain.json")+"?overwrite=true", `"bob's"`).want(t, 200)
	w.post(bob, inClass("02 Only Bob's.json")+"/move/workflows%2Fmine.json", "").want(t, 200)
	if a := w.get(bob, "/api/userdata/workflows%2Fmine.json").want(t, 200); a.body != `{"nodes":[],"for":"bob"}` {
		t.Errorf("renamed it is %s", a.body)
	}
	w.ask(ask{user: ann, method: "DELETE", target: inClass("01 Rain (2).json")}).want(t, 204)
	if got := w.class(ann); !slices.Equal(got, []string{"01 Rain.json"}) {
		t.Errorf("ann deleted the handout and has %q", got)
	}
	// Taken back: what people saved stays.
	w.do(&classroom.Recall{Number: 1}, &classroom.Recall{Number: 2})
	if a := w.get(bob, inClass("01 Rain.json")).want(t, 200); a.body != `"bob's"` || len(w.class(ann)) != 1 {
		t.Errorf("after the recall bob's is %s, and ann has %q", a.body, w.class(ann))
	}
	w.get(bob, "/api/userdata/workflows%2Fmine.json").want(t, 200)
}

// Pages list as apps what ends so: the name that the instructor's file had, with its number before and a step behind.
func TestAnAppThatIsHandedOutIsAnApp(t *testing.T) {
	w := open(t, options{visited: true})
	w.post(ann, inClass("01 Postcard.app.json"), `"ann's own"`).want(t, 200)
	w.give("Postcard.app", `{"nodes":[]}`, nil)
	if got := w.class(ann); !slices.Equal(got, []string{"01 Postcard (2).app.json", "01 Postcard.app.json"}) {
		t.Errorf("ann has %q", got)
	}
}

// Who opens a handout is noted once, and finds the files that it loads: also after it was
// taken back, never in the place of theirs, and not in the space that they may use.
func TestHandoutBringsItsFiles(t *testing.T) {
	w := open(t, options{visited: true, bound: func(cluster.User) int64 { return 10 }, room: func(w *world, u cluster.User, n int64) (err error) {
		w.machine.Files(func(t *files.Table) {
			if used := t.Used(u); used.Total()+n > 10 {
				err = used.Over(u, n, 10)
			}
		})
		return err
	}})
	plate, other := w.put([]byte("the plate of the film")), w.put([]byte("theirs"))
	w.do(&files.PutInput{User: ann, Place: files.Place{Area: files.Input, Name: "b-1.png"}, Ref: other, Size: 6})
	w.give("Rain", `{"nodes":[]}`, nil, classroom.Input{Name: "a-1.png", Ref: plate, Size: 21}, classroom.Input{Name: "b-1.png", Ref: plate, Size: 21})
	w.get(bob, "/view?filename=a-1.png&type=input").want(t, 404)
	entries := w.log.commits()
	for range 3 {
		w.get(ann, inClass("01 Rain.json")).want(t, 200)
	}
	if n := w.log.commits() - entries; n != 1 {
		t.Errorf("opening it three times took %d entries of the log", n)
	}
	w.do(&classroom.Recall{Number: 1})
	for name, want := range map[string]string{"a-1.png": "the plate of the film", "b-1.png": "theirs"} {
		if a := w.get(ann, "/view?filename="+name+"&type=input").want(t, 200); a.body != want {
			t.Errorf("%s is %q", name, a.body)
		}
	}
	// There is room for four bytes more.
	w.post(ann, "/api/userdata/note.txt", "1234").want(t, 200)
	w.machine.Files(func(tab *files.Table) {
		if used := tab.Used(ann); used.Total() != 10 {
			t.Errorf("ann uses %+v", used)
		}
	})
}

// The workflow comes when nothing can be noted, as while nobody leads; opening it again
// brings the files.
func TestHandoutOpensWithoutALeader(t *testing.T) {
	w := open(t, options{visited: true})
	plate := w.put([]byte("plate"))
	w.give("Rain", `{"nodes":[]}`, nil, classroom.Input{Name: "a-1.png", Ref: plate, Size: 5})
	w.log.fail(cluster.Errorf(cluster.NoLeader, "nobody leads"))
	if a := w.get(ann, inClass("01 Rain.json")).want(t, 200); a.body != `{"nodes":[]}` {
		t.Errorf("it is %s", a.body)
	}
	w.log.fail(nil)
	w.get(ann, inClass("01 Rain.json")).want(t, 200)
	w.get(ann, "/view?filename=a-1.png&type=input").want(t, 200)
}

func TestHandoutOpensWithItsValuesInTheRightFields(t *testing.T) {
	const subgraph = `"definitions":{"subgraphs":[{"id":"sub","inputs":[{"name":"seed","type":"INT"},{"name":"text","type":"STRING"}]}]}`
	w := open(t, options{visited: true})
	w.give("Rain", `{"nodes":[{"type":"sub","properties":{"proxyWidgets":[["-1","text"],["-1","seed"]]},"widgets_values":["rain",10]}],`+subgraph+`}`, nil)
	want := `{"nodes":[{"type":"sub","properties":{},"widgets_values":[10,"rain"]}],` + subgraph + `}`
	if a := w.get(ann, inClass("01 Rain.json")).want(t, 200); a.body != want {
		t.Errorf("the handout is %s", a.body)
	}
}
