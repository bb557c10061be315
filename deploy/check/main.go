// Check runs the stages of `make check`, `make test` and its variants, `make lint` and
// `make dist`, and prints the progress and result of each. Run it from the repository's root:
//
//	go run ./deploy/check STAGE...
//	go run ./deploy/check figures PATTERN COMMAND...
//
// The second form runs a benchmark and prints only the lines that match PATTERN.
// To add or change a stage, edit the table in stages.go.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// defaultSeed makes property tests draw the same cases in every run, so that a failure comes from
// the change under test. Its first case makes a GPU lose its staged job. RAPID_SEED=0 draws new cases.
const defaultSeed = "3659294893294631238"

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 0 || args[0] == "figures" && len(args) < 3 {
		return errors.New("usage: check STAGE... | check figures PATTERN COMMAND [ARGUMENT...]")
	}
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	if err := setEnvironment(root); err != nil {
		return err
	}
	if args[0] == "figures" {
		return runBenchmark(os.Stdout, args[1], args[2:])
	}
	selected, err := selectStages(args)
	if err != nil {
		return err
	}
	return runStages(os.Stdout, filepath.Join(root, ".cache"), selected)
}

// setEnvironment gives every Go command, including those that tests start, the flags that the agent
// is built with. Each package is then compiled once, and once more for the race detector.
func setEnvironment(root string) error {
	flags, err := output("go", "env", "GOFLAGS")
	if err != nil {
		return err
	}
	return errors.Join(
		os.Setenv("CGO_ENABLED", "0"),
		os.Setenv("GOFLAGS", strings.TrimSpace(flags)+" -trimpath -gcflags=all=-dwarf=false -tags=nodynamic"),
		os.Setenv("COMFYUME_AGENT_BIN", filepath.Join(root, "bin", "comfyume-agent")),
		os.Setenv("COMFYUME_TEST_SLOW", "1"),
		os.Setenv("RAPID_SEED", cmp.Or(os.Getenv("RAPID_SEED"), defaultSeed)),
	)
}
