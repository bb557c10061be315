package main

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRunningStageShowsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run := func(j *job) error {
			read := j.report.eventReader()
			step := func(events ...string) {
				for _, e := range events {
					fields := append(strings.Fields(e), "")
					read(`{"Action":"` + fields[0] + `","Package":"` + fields[1] + `","Test":"` + fields[2] + `"}`)
					time.Sleep(time.Millisecond)
				}
				time.Sleep(progressInterval + time.Second)
			}
			step()
			j.report.expectPackages(3)
			step()
			step("run a TestPaused", "pause a TestPaused", "run a TestLong", "run a TestLong/part", "pass a TestLong/part", "run b TestShort")
			step("pass b TestShort", "pass b", "fail a TestLong", "cont a TestPaused")
			step("fail a")
			return nil
		}
		var out strings.Builder
		if err := runStages(&out, t.TempDir(), []stage{{name: "unit", run: run}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		want := []string{
			"...  unit: started",
			"...  unit 20s: running",
			"...  unit 40s: 0 of 3 packages done, 0 tests passed; compiling",
			"...  unit 1m0s: 0 of 3 packages done, 0 tests passed; running TestLong",
			"...  unit 1m20s: 1 of 3 packages done, 1 tests passed, 1 FAILED (first TestLong); running TestPaused",
			"...  unit 1m40s: 2 of 3 packages done, 1 tests passed, 1 FAILED (first TestLong); compiling",
		}
		got := slices.DeleteFunc(strings.Split(out.String(), "\n"), func(line string) bool { return !strings.HasPrefix(line, "...") })
		if !slices.Equal(got, want) {
			t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}

func TestQuickPackagesComeFirstAndTheSlowestNext(t *testing.T) {
	light, heavy := []string{"fmt"}, []string{"fmt", "net/http"}
	imports := map[string][]string{module + "ui": heavy, module + "cluster/jobs": light, module + "roles/gateway": heavy, module + "agent": heavy, module + "agent/a": heavy}
	want := []string{module + "cluster/jobs", module + "roles/gateway", module + "agent", module + "agent/a", module + "ui"}
	if got := inTestOrder(imports); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestProgressShowsAFailedBuild(t *testing.T) {
	r := newReport(&strings.Builder{})
	r.progress.packages = 2
	r.eventReader()(`{"Action":"build-fail","ImportPath":"` + module + `ui"}`)
	if got := r.status(); !strings.Contains(got, "1 FAILED (first build of ui)") {
		t.Errorf("the status is %q", got)
	}
}
