package templates_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// library is a gateway whose table the test edits.
type library struct {
	t         *testing.T
	data      *table
	live      *templates.Live
	explicit  string
	readiness map[string]templates.Readiness
}

func newLibrary(t *testing.T, folder map[string]string) *library {
	l, dir := &library{t: t, data: &table{t: classroom.New()}}, t.TempDir()
	for name, text := range folder {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	l.live = templates.New(templates.Config{
		Dir: func() string { return dir }, First: func() string { return l.explicit }, Classroom: l.data.read,
		Readiness: func() map[string]templates.Readiness { return l.readiness }, Logger: slog.New(slog.DiscardHandler),
	})
	return l
}

func (l *library) do(cmds ...cluster.Command) *templates.Set {
	l.t.Helper()
	if _, err := l.data.Propose(l.t.Context(), cmds...); err != nil {
		l.t.Fatal(err)
	}
	return l.live.Refresh()
}

func put(name, workflow string, replace bool) cluster.Command {
	return &classroom.PutTemplate{Name: name, Data: comfy.Pack([]byte(workflow)), Replace: replace}
}

func TestStoredTemplatesReplaceTheExamplesAndAFoldersFile(t *testing.T) {
	if set := newLibrary(t, nil).do(put("sea", saved, false)); !slices.Equal(set.Shown(), []string{"sea"}) {
		t.Errorf("beside an added template: %v", set.Shown())
	}
	l, video := newLibrary(t, map[string]string{"rain.json": saved, "fog.json": saved}), strings.Replace(saved, "Image", "Video", 1)
	set := l.do(put("a", saved, false), put("rain", video, true))
	var got []string
	for _, s := range set.Status(func(string) bool { return true }, nil) {
		got = append(got, s.Name+" "+s.Source+" "+s.Makes)
	}
	if want := []string{"fog folder image", "rain replaced video", "a added image"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	shared := classroom.Folder{Node: "a", Templates: []classroom.Template{{Name: "rain.json", Ref: templates.Checksum([]byte(saved)), Size: 1}}}
	set = l.do(&classroom.SetFolder{Folder: shared}, &classroom.OrderTemplates{Names: []string{"rain", "a", "fog"}}, &classroom.HideTemplate{Name: "a", Hidden: true}, &classroom.RemoveTemplate{Name: "rain"})
	if !slices.Equal(set.Shown(), []string{"rain", "fog"}) || set.ByName["rain.json"].Makes() != templates.MakesImage {
		t.Errorf("after removing the replacement: %v, %s", set.Shown(), set.ByName["rain.json"].Data)
	}
	if l.live.Refresh() != set {
		t.Error("the set changes although nothing else did")
	}
}

// After a restart, the log is replayed between two of the periodic refreshes.
func TestCurrentHasAStoredTemplateBeforeTheNextRefresh(t *testing.T) {
	l := newLibrary(t, nil)
	for _, step := range []struct {
		command cluster.Command
		want    bool
	}{{put("sea", saved, false), true}, {&classroom.RemoveTemplate{Name: "sea"}, false}} {
		if _, err := l.data.Propose(t.Context(), step.command); err != nil {
			t.Fatal(err)
		}
		if got := l.live.Current().ByName["sea.json"] != nil; got != step.want {
			t.Errorf("after %T, the template is present: %v", step.command, got)
		}
	}
}

func TestAHiddenTemplatesModelsAreOptional(t *testing.T) {
	const loader = `{"nodes":[{"id":1,"type":"VAELoader","widgets_values":["v.safetensors"]}]}`
	set := newLibrary(t, nil).do(put("rain", loader, false), put("sea", loader, false), &classroom.HideTemplate{Name: "rain", Hidden: true})
	var got []string
	set.Loads(func(name string, _ templates.Model, _ string) { got = append(got, name+" requires") })
	set.OptionalModels(func(name string, _ templates.Model, _ string) { got = append(got, name+" may use") })
	if want := []string{"sea requires", "rain may use"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAutomaticDefault(t *testing.T) {
	type ranks = map[string]templates.Readiness
	video := strings.Replace(saved, "Image", "Video", 1)
	folder := map[string]string{"blank.json": `{"nodes":[]}`, "flux2_klein_9b_text_to_image.json": saved, "ltx.json": video, "still.json": saved, "wan.json": video}
	const flux = "flux2_klein_9b_text_to_image"
	result := func(name string, passed bool) cluster.Command {
		return &classroom.SetTemplateResult{Name: name, Result: classroom.TemplateResult{Rehearsal: 1, Version: templates.Checksum([]byte(folder[name+".json"])), Passed: passed}}
	}
	hide := func(name string) cluster.Command { return &classroom.HideTemplate{Name: name, Hidden: true} }
	ready := ranks{flux: templates.Available, "ltx": templates.Available, "still": templates.Available, "wan": templates.Available}
	for _, tc := range []struct {
		name, explicit, want string
		readiness            ranks
		cmds                 []cluster.Command
	}{
		{name: "a video comes first", want: "ltx", readiness: ready},
		{name: "the instructor's order breaks ties", want: "wan", readiness: ready, cmds: []cluster.Command{&classroom.OrderTemplates{Names: []string{"still", "wan"}}}},
		{name: "a video with its models", want: "wan", readiness: ranks{"ltx": templates.Downloadable, "still": templates.Available, "wan": templates.Available}},
		{name: "an image that runs beats a video that doesn't", want: "still", readiness: ranks{"ltx": templates.Downloadable, "still": templates.Available}},
		{name: "a video that can be downloaded", want: "wan", readiness: ranks{"still": templates.Downloadable, "wan": templates.Downloadable}},
		{name: "a video that passed", want: "wan", readiness: ranks{"ltx": templates.Available}, cmds: []cluster.Command{result("still", true), result("wan", true)}},
		{name: "replacing ends a pass", want: "ltx", readiness: ready, cmds: []cluster.Command{result("wan", true), put("wan", video+" ", true)}},
		{name: "not one that failed", want: "still", readiness: ranks{"ltx": templates.Available}, cmds: []cluster.Command{result(flux, false), result("ltx", false), result("wan", false)}},
		{name: "not a hidden one", want: "wan", readiness: ready, cmds: []cluster.Command{result("ltx", true), hide("ltx")}},
		{name: "not an empty one", want: "", cmds: []cluster.Command{hide(flux), hide("ltx"), hide("still"), hide("wan")}},
		{name: "an explicit default wins", explicit: flux, want: flux, cmds: []cluster.Command{result(flux, false), hide(flux), result("ltx", true)}},
	} {
		l := newLibrary(t, folder)
		l.explicit, l.readiness = tc.explicit, tc.readiness
		if set := l.do(tc.cmds...); set.First != tc.want || set.Hidden[set.First+".json"] {
			t.Errorf("%s: got %q, want %q; hidden: %v", tc.name, set.First, tc.want, set.Hidden)
		}
	}
	if first := newLibrary(t, nil).do().First; first != "first_picture" {
		t.Errorf("of the examples: %q", first)
	}
}

func TestAutomaticDefaultIsNotTheSlowVersion(t *testing.T) {
	sampling := func(steps int) string {
		return fmt.Sprintf(`{"nodes":[{"id":1,"type":"KSampler","inputs":[{"name":"model","link":2},{"name":"positive","link":3}],"widgets_values":[1,"fixed",%d,1,"euler","normal",1]},
			{"id":2,"type":"SaveVideo","inputs":[{"name":"video","link":1}]},{"id":3,"type":"CheckpointLoaderSimple","widgets_values":["ltx.safetensors"]}],
			"links":[[1,1,0,2,0,"*"],[2,3,0,1,0,"MODEL"],[3,3,1,1,1,"*"]]}`, steps)
	}
	l := newLibrary(t, map[string]string{"ltx.json": sampling(40), "ltx_distilled.json": sampling(8)})
	if first := l.do().First; first != "ltx_distilled" {
		t.Errorf("got %q", first)
	}
	if first := l.do(&classroom.OrderTemplates{Names: []string{"ltx", "ltx_distilled"}}).First; first != "ltx" {
		t.Errorf("the instructor's order gave %q", first)
	}
}
