package operations_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
)

func installation(version, platform string, libraries ...string) operations.Installation {
	return operations.Installation{Version: version, Commit: strings.Repeat("a", 40), Lock: operations.Lock{Platform: platform, Libraries: libraries}}
}

func TestVersionsAreOrderedByNumber(t *testing.T) {
	want := []string{"", "0.3.9", "0.3.76", "0.9.0", "0.10.0", "0.29.0", "1.0.0"}
	got := slices.Clone(want)
	slices.Reverse(got)
	if slices.SortFunc(got, operations.CompareVersions); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestAReportedLockHasOnlyNamesAndVersions(t *testing.T) {
	reported := func(libraries ...string) []string {
		return operations.Report{Installed: installation("1.0.0", "linux/amd64, CUDA 12.8", libraries...)}.Bounded().Installed.Lock.Libraries
	}
	good := []string{"comfy-kitchen==0.2.24", "pytz==2025.2.post1", "torch==2.9.1+cu128"}
	if got := reported(good...); !slices.Equal(got, good) {
		t.Fatalf("a valid list became %q", got)
	}
	for _, bad := range []string{
		"", "numpy", "numpy>=1", "numpy==1.*", "--index-url=x", "-e .", "a @ file:///x", "a==1\n-r x", "a==1\n", "a==1 --hash=x", "a==1;os_name=='x'", "a[b]==1",
		"../a==1", "a==1.whl", "a==${HOME}", "torch==2.8.0", strings.Repeat("a", 200) + "==1",
	} {
		if got := reported(append(slices.Clone(good), bad)...); got != nil {
			t.Errorf("a list with %q was kept", bad)
		}
	}
	var many []string
	for i := range operations.MaxLibraries + 1 {
		many = append(many, fmt.Sprintf("a%d==1", i))
	}
	if reported(many...) != nil {
		t.Error("an overlong list was kept")
	}

	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		line := []byte(good[random.IntN(len(good))])
		line[random.IntN(len(line))] = byte(random.IntN(256))
		if kept := reported(string(line)); kept != nil && (line[0] == '-' || strings.Count(kept[0], "=") != 2 || strings.ContainsAny(kept[0], " \t\r\n/\\@:;#$[<>*\x00")) {
			t.Fatalf("%q was kept", line)
		}
	}
}

func TestAReportedCommitAndFallbackAreChecked(t *testing.T) {
	r := operations.Report{
		Installed: operations.Installation{Version: "1.0.0", Commit: "--help"}, Candidate: "../x",
		Fallback: operations.Fallback{Step: operations.CheckStep, Version: "<b>", Lines: slices.Repeat([]string{"\x1b[2J" + strings.Repeat("x", 999)}, 99)},
	}.Bounded()
	lines := r.Fallback.Lines
	if r.Installed.Commit != "" || r.Candidate != "" || r.Fallback.Version != "" || len(lines) != operations.MaxLines || len(lines[0]) > 240 || strings.Contains(lines[0], "\x1b") {
		t.Errorf("got %+v", r)
	}
}

func TestTheFirstPinWins(t *testing.T) {
	var table operations.Table
	apply := func(cmd cluster.Command) error {
		change, err := table.Plan(cmd)
		if err == nil {
			change()
		}
		return err
	}
	for _, step := range []struct {
		operations.Installation
		refused bool
	}{
		{installation("1.0.0", "linux", "a==1"), false},
		{installation("1.0.0", "linux", "a==2"), true},
		{installation("2.0.0", "mac", "a==1"), true},
		{operations.Installation{Version: "1.0.0", Commit: "other", Lock: operations.Lock{Platform: "mac", Libraries: []string{"a==3"}}}, true},
		{installation("1.0.0", "mac", "a==2"), false},
	} {
		if err := apply(&operations.PinRelease{Installation: step.Installation}); (err != nil) != step.refused {
			t.Fatalf("%+v: %v", step, err)
		}
	}
	pin := operations.FindPin(table.Releases.Pins, table.Version())
	if got := fmt.Sprint(pin.Version, pin.Locks); got != "1.0.0[{linux [a==1]} {mac [a==2]}]" {
		t.Fatalf("pinned %s", got)
	}

	table.Software.Previous = "1.0.0"
	for i := range 2 * operations.MaxPins {
		table.Software.Version = fmt.Sprint("2.0.", i)
		if err := apply(&operations.PinRelease{Installation: installation(table.Version(), "linux", "a==1")}); err != nil {
			t.Fatal(err)
		}
	}
	if pins := table.Releases.Pins; len(pins) != operations.MaxPins || len(operations.FindPin(pins, "1.0.0").Locks) != 2 {
		t.Errorf("the pin for a rollback was dropped, or too many were kept: %+v", pins)
	}
}
