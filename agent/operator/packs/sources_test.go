package packs

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/operations"
)

func TestAPackCanOnlyNamePublicHostsAndItsOwn(t *testing.T) {
	const public, private = "https://github.com/a/pack", "https://git.example.net/a/pack"
	for _, c := range []struct{ pack, link, want string }{
		{public, "../lib.git", "https://github.com/a/lib.git"},
		{public, "git@gitlab.com:b/lib.git", "https://gitlab.com/b/lib.git"},
		{private, "https://git.example.net/b/lib", "https://git.example.net/b/lib"},
		{public, "https://git.example.net/b/lib", ""},
		{public, "https://github.com.example.net/b/lib", ""},
		{public, "https://token@github.com/b/lib", ""},
		{public, "file:///srv/lib", ""},
		{public, "/srv/lib", ""},
		{public, "ext::sh", ""},
	} {
		if got, ok := allowedLink(c.link, c.pack, c.pack); ok != (c.want != "") || ok && got != c.want {
			t.Errorf("%s in %s: got %q (%t), want %q", c.link, c.pack, got, ok, c.want)
		}
	}
}

func TestReviewPinsAndScansOtherRepositories(t *testing.T) {
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `
		commit() { git add .; git -c user.name=a -c user.email=a@example.net commit -qm a; }
		link() { mkdir $1; printf '[submodule "%s"]\npath = %s\nurl = %s\n' $1 $1 $2 >>.gitmodules; git update-index --add --cacheinfo 160000,$3,$1; }
		for name in inner outer pack; do git init -q $name; done
		cd inner; echo 'import subprocess' >a.py; commit; inner=$(git rev-parse HEAD); echo >a.py; commit
		cd ../outer; link inner ../inner $inner; commit; outer=$(git rev-parse HEAD)
		cd ../pack; link outer ../outer $outer; link deleted ../deleted $outer; link elsewhere ext::x $outer
		echo "git+file://$1/inner@$(echo $inner | cut -c-8)" >requirements.txt; touch __init__.py install.py; commit
		echo $inner $outer`, "sh", dir)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	inner, outer, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	for build, want := range map[bool]struct {
		sources  []operations.GitSource
		findings []string
	}{
		true: {[]operations.GitSource{
			{Link: "file://" + dir + "/outer", Commit: outer, Folder: "outer"},
			{Link: "file://" + dir + "/inner", Commit: inner, Folder: "outer/inner"},
			{Link: "file://" + dir + "/inner", Commit: inner, Requirement: "git+file://" + dir + "/inner@" + inner[:8]},
		}, []string{"starts other programs", "will be run", "deleted, which won't be installed", "elsewhere, which won't be installed"}},
		false: {nil, []string{"won't be run", "won't be downloaded", "will be skipped"}}, // while older servers remain
	} {
		p := operations.Pack{Pin: operations.Pin{Link: "file://" + dir + "/pack", Build: build}}
		if err := inspect(t.Context(), &p); err != nil || !slices.Equal(p.Sources.List(), want.sources) {
			t.Errorf("build=%t: got %s (%v), want %v", build, p.Sources, err, want.sources)
		}
		if got := findings(p); !slices.EqualFunc(got, want.findings, strings.Contains) {
			t.Errorf("build=%t: got %q, want %q", build, got, want.findings)
		}
	}
}

func TestOlderMachinesNeverGetPacksWithGitSources(t *testing.T) {
	pin := operations.Pin{Name: "a", Commit: "1234567", Build: true, Sources: operations.EncodeSources([]operations.GitSource{{Folder: "lib"}})}
	e := operations.Environment{Name: common, Packs: []operations.Pin{pin}}
	machine := func(current bool, p operations.Progress) world.Machine {
		return world.Machine{Report: operations.Report{FetchesSources: current, Tasks: map[string]operations.Progress{operations.SetUp: {Phase: operations.Ready}, e.Key(): p}}.Bounded()}
	}
	older, current := machine(false, operations.Progress{}), machine(true, operations.Progress{Phase: operations.Starting, Failed: true, Blames: "a"})
	d := &Desk{World: &world.World{Machines: func() []world.Machine { return []world.Machine{older, current} }}}

	plain := operations.Environment{Name: "plain", Packs: []operations.Pin{{Name: "b", Build: true}}}
	if got := installable([]operations.Environment{e, plain}, older.Report); len(got) != 1 || got[0].Name != plain.Name {
		t.Errorf("the older machine is told to install %v", got)
	}
	if got := installable([]operations.Environment{e, plain}, current.Report); len(got) != 2 {
		t.Errorf("the current machine is told to install %v", got)
	}
	if task := installTask(older, e); !task.Failed || !strings.Contains(task.Words, "too old") {
		t.Errorf("the older machine is shown as %+v", task)
	}
	if d.broken(e) == nil {
		t.Error("the older machine keeps a broken pack from being disabled")
	}
	_, err := d.approve(&operations.Software{}, &operations.Pack{Pin: pin}, orders.Approve{Commit: pin.Commit})
	if !strings.Contains(fmt.Sprint(err), "too old") {
		t.Errorf("approving with an older machine online: %v", err)
	}
}
