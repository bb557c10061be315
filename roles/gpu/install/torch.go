package install

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

var tritonBuild = regexp.MustCompile(`^(pytorch-)?triton(-[a-z]+)?==`)

// fixedLibraries are left out of packs' requirements, because the installed builds fit the GPU driver.
func fixedLibraries(have []string) (names []string) {
	if versionOf(have, "torch") != "" {
		names = append(names, "torch", "torchaudio") // see addTorchaudio
	}
	if versionOf(have, "torchvision") != "" {
		names = append(names, "torchvision")
	}
	if slices.ContainsFunc(have, tritonBuild.MatchString) {
		names = append(names, "triton")
	}
	return names
}

func lacksTorchaudio(have []string) bool {
	return versionOf(have, "torch") != "" && versionOf(have, "torchaudio") == ""
}

// torchaudioBuilds lists the arguments for installing a torchaudio that fits a version of PyTorch,
// best first. Up to 2.11 the two have the same version; torchaudio 2.11 also works with later ones.
func torchaudioBuilds(torch string) [][]string {
	version, backend, _ := strings.Cut(torch, "+")
	requirement := "torchaudio<=" + version
	if backend == "" {
		return [][]string{{requirement}}
	}
	// A build for another CUDA version refuses to load, but the CPU build does not check.
	return [][]string{{requirement, "--torch-backend=" + backend}, {requirement, "--torch-backend=cpu"}}
}

// addTorchaudio installs torchaudio in an environment if ComfyUI lacks it. ComfyUI used to require
// it, so many packs import it without saying so.
func (in *Installer) addTorchaudio(ctx context.Context, dir string, have []string) (err error) {
	if !lacksTorchaudio(have) {
		return nil
	}
	for _, build := range torchaudioBuilds(versionOf(have, "torch")) {
		_, err = in.uv(ctx, dir, append([]string{"pip", "install", "--python", PythonOf(dir), "--no-deps", "--only-binary=:all:", "--no-compile-bytecode"}, build...)...)
		if err == nil || !hopeless.MatchString(err.Error()) && !strings.Contains(err.Error(), "invalid value") {
			return err
		}
	}
	if in.Logger != nil { // Packs that don't import it still work.
		in.Logger.Warn("no torchaudio matches this PyTorch; node packs that need it will fail to load", "err", err)
	}
	return nil
}
