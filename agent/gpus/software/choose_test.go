package software

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// fakeReleases records its steps, and fails each one as often as failures says.
type fakeReleases struct {
	failures  map[string]int
	tags      string // newest first
	steps     []string
	installed bool
}

func (f *fakeReleases) step(name string) error {
	f.steps = append(f.steps, name)
	if f.failures[name] == 0 {
		return nil
	}
	f.failures[name]--
	return errors.New(name + " failed")
}

func (f *fakeReleases) Releases(context.Context) ([]string, error) {
	if err := f.step("list"); err != nil {
		return nil, err
	}
	return strings.Fields(cmp.Or(f.tags, "9.0.0 "+install.Tested+" 0.29.0")), nil
}

func (f *fakeReleases) Release(_ context.Context, pin operations.Pinned, _ install.Tell) (install.Installed, error) {
	name := strings.Replace(pin.Version, install.Tested, "tested", 1) + pin.Commit
	return install.Installed{Installation: operations.Installation{Version: pin.Version}, Dir: name}, f.step(name)
}

func (f *fakeReleases) HasRelease() bool { return f.installed }

func newKeeper(t *testing.T, setting string, fake *fakeReleases, orders *operations.Orders) *Keeper {
	k := New(&config.Config{
		Roles: []cluster.Role{cluster.GPU}, StateDir: t.TempDir() + "/state", ComfyUIVersion: setting, ComfyUIArgs: "--cpu", Logger: slog.New(slog.DiscardHandler),
	}, nil)
	k.releases, k.orders = fake, orders
	k.Check = func(context.Context, install.Base) error { return fake.step("check") }
	return k
}

func TestWhichVersionAMachineInstalls(t *testing.T) {
	fresh := &operations.Orders{MayChoose: true}
	pinned := &operations.Orders{MayChoose: true, Default: "2.0.0", Pins: []operations.Pinned{{Version: "2.0.0", Commit: "@c"}}}
	for _, c := range []struct {
		name, setting string
		orders        *operations.Orders
		failures      map[string]int
		steps, runs   string
		fallback      operations.FallbackStep
	}{
		{"a new workshop", "latest", fresh, nil, "list 9.0.0 check", "9.0.0", ""},
		{"no leader yet", "latest", nil, nil, "list 9.0.0 check", "9.0.0", ""},
		{"the check fails", "latest", fresh, map[string]int{"check": 9}, "list 9.0.0 check tested", "tested", operations.CheckStep},
		{"installing fails", "latest", fresh, map[string]int{"9.0.0": 9}, "list 9.0.0 tested 9.0.0", "tested", operations.InstallStep},
		{"listing fails", "latest", fresh, map[string]int{"list": 9}, "list tested list", "tested", operations.ListStep},
		{"listing fails once", "latest", fresh, map[string]int{"list": 1}, "list tested list 9.0.0 check", "9.0.0", ""},
		{"the network is down at first", "latest", fresh, map[string]int{"list": 1, "tested": 1}, "list tested list 9.0.0 check", "9.0.0", ""},
		{"a pinned workshop", "latest", pinned, nil, "2.0.0@c", "2.0.0@c", ""},
		{"an explicit version", "v1.0.0", pinned, nil, "1.0.0", "1.0.0", ""},
		{"the pinned version, explicitly", "2.0.0", pinned, nil, "2.0.0@c", "2.0.0@c", ""},
		{"an updated workshop", "1.0.0", &operations.Orders{Version: "3.0.0", Default: "2.0.0"}, nil, "3.0.0", "3.0.0", ""},
		{"a leader that cannot pin", "latest", &operations.Orders{}, nil, "0.29.0", "0.29.0", ""},
		{"a workshop pinned to the previous tested version", "latest", &operations.Orders{MayChoose: true, Default: "0.29.0"}, nil, "0.29.0", "0.29.0", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fake := &fakeReleases{failures: c.failures}
				k := newKeeper(t, c.setting, fake, c.orders)
				base, err := k.SetUp(t.Context())
				if steps := strings.Join(fake.steps, " "); err != nil || steps != c.steps || base.Dir != c.runs {
					t.Errorf("ran %s after %q (%v), want %s after %q", base.Dir, steps, err, c.runs, c.steps)
				}
				if got := k.report.Fallback; got.Step != c.fallback || (c.fallback != "") != strings.HasSuffix(strings.Join(got.Lines, ""), " failed") {
					t.Errorf("reported the fallback %+v, want %q", got, c.fallback)
				}
			})
		})
	}
}

func TestEarlierReleasesAreTriedBeforeTheTestedOne(t *testing.T) {
	const tags = "9.0.0 8.0.0 7.0.0 6.0.0"
	for _, c := range []struct {
		name, tags  string
		failures    map[string]int
		steps, runs string
		lines       string
	}{
		{
			"the newest fails", tags,
			map[string]int{"check": 1},
			"list 9.0.0 check 8.0.0 check", "8.0.0",
			"ComfyUI 9.0.0 failed its self-check:|check failed",
		},
		{
			"three fail", tags,
			map[string]int{"check": 9},
			"list 9.0.0 check 8.0.0 check 7.0.0 check tested", "tested",
			"ComfyUI 7.0.0 failed its self-check:|check failed|ComfyUI 8.0.0 failed its self-check:|check failed|ComfyUI 9.0.0 failed its self-check:|check failed",
		},
		{
			"a series is broken", "0.99.12 0.99.11 0.99.2 0.99.1 0.99.0 0.98.1 0.98.0",
			map[string]int{"check": 1},
			"list 0.99.12 check 0.98.1 check", "0.98.1",
			"ComfyUI 0.99.12 failed its self-check:|check failed",
		},
		{
			"three series are broken", "9.1.1 9.1.0 9.0.1 9.0.0 8.0.1 8.0.0 7.0.0",
			map[string]int{"check": 9},
			"list 9.1.1 check 9.0.1 check 8.0.1 check tested", "tested",
			"ComfyUI 8.0.1 failed its self-check:|check failed|ComfyUI 9.0.1 failed its self-check:|check failed|ComfyUI 9.1.1 failed its self-check:|check failed",
		},
		{
			"only older ones than the tested version remain", "9.0.0 0.32.0 0.31.0",
			map[string]int{"check": 9},
			"list 9.0.0 check tested", "tested",
			"ComfyUI 9.0.0 failed its self-check:|check failed",
		},
		{
			"an earlier one cannot be installed", tags,
			map[string]int{"check": 1, "8.0.0": 9},
			"list 9.0.0 check 8.0.0 7.0.0 check 8.0.0", "7.0.0",
			"ComfyUI 8.0.0 could not be installed:|8.0.0 failed|ComfyUI 9.0.0 failed its self-check:|check failed",
		},
		{"a download fails once", tags, map[string]int{"9.0.0": 1}, "list 9.0.0 8.0.0 check 9.0.0 check", "9.0.0", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			fake := &fakeReleases{failures: c.failures, tags: c.tags}
			k := newKeeper(t, "latest", fake, &operations.Orders{MayChoose: true})
			base, err := k.SetUp(t.Context())
			if steps := strings.Join(fake.steps, " "); err != nil || steps != c.steps || base.Dir != c.runs {
				t.Errorf("ran %s after %q (%v), want %s after %q", base.Dir, steps, err, c.runs, c.steps)
			}
			if got := k.report.Fallback; strings.Join(got.Lines, "|") != c.lines || (got.Version == strings.Fields(c.tags)[0]) != (c.lines != "") {
				t.Errorf("reported the fallback %+v, want %q", got, c.lines)
			}
		})
	}
}

func TestAReleaseThatReloadsModelsLeadsToTheTestedOne(t *testing.T) {
	fake := &fakeReleases{tags: "9.0.0 8.0.0 7.0.0"}
	k := newKeeper(t, "latest", fake, &operations.Orders{MayChoose: true})
	k.Check = func(context.Context, install.Base) error { return install.ErrReloadsModels }
	base, err := k.SetUp(t.Context())
	if steps := strings.Join(fake.steps, " "); err != nil || steps != "list 9.0.0 tested" || base.Dir != "tested" {
		t.Errorf("ran %s after %q (%v)", base.Dir, steps, err)
	}
}

func TestLongOutputLeavesRoomForEveryFailedRelease(t *testing.T) {
	k := newKeeper(t, "latest", &fakeReleases{tags: "9.0.0 8.0.0 7.0.0"}, &operations.Orders{MayChoose: true})
	k.Check = func(_ context.Context, base install.Base) error {
		return errors.New(strings.Repeat("traceback\n", 50) + "cause in " + base.Dir)
	}
	if _, err := k.SetUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(k.report.Fallback.Bounded().Lines, "\n")
	if !strings.HasPrefix(got, "ComfyUI 7.0.0 failed") || !strings.Contains(got, "cause in 8.0.0") || !strings.HasSuffix(got, "cause in 9.0.0") {
		t.Errorf("got:\n%s", got)
	}
}

func TestAVersionPinnedDuringTheCheckIsUsed(t *testing.T) {
	k := newKeeper(t, "latest", &fakeReleases{}, &operations.Orders{MayChoose: true})
	k.Check = func(context.Context, install.Base) error {
		k.locked(func() { k.orders = &operations.Orders{MayChoose: true, Default: "2.0.0"} })
		return nil
	}
	if base, err := k.SetUp(t.Context()); base.Dir != "2.0.0" || err != nil {
		t.Errorf("got %+v, %v", base, err)
	}
}

func TestARestartedMachineWaitsForTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := &fakeReleases{installed: true}
		ctx, cancel := context.WithTimeout(t.Context(), 10*leaderPatience)
		defer cancel()
		if _, err := newKeeper(t, "latest", fake, nil).SetUp(ctx); err == nil || len(fake.steps) > 0 {
			t.Errorf("it went on with %q (%v)", fake.steps, err)
		}
	})
}
