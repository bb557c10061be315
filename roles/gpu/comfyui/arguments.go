package comfyui

import (
	"slices"
	"strings"
)

// Arguments returns the workshop's default ComfyUI arguments followed by the administrator's,
// which override them because ComfyUI uses the last occurrence of an option.
//
// Without these defaults ComfyUI sends no live previews and rejects inputs over 100 MiB.
func Arguments(admin []string) []string {
	const maxUploadMiB = "10240" // covers the gateway's limit of 10 GB per file
	return append([]string{"--preview-method", "auto", "--max-upload-size", maxUploadMiB}, admin...)
}

// withOptionalArg adds Config.OptionalArg to the administrator's arguments, and records it in the state.
// It replaces the matching --enable flag, which ComfyUI would prefer.
func (p *Process) withOptionalArg(admin []string) []string {
	var flag string
	if p.cfg.OptionalArg != nil {
		flag = p.cfg.OptionalArg()
	}
	if flag != "" && p.Accepts(flag) {
		opposite := strings.Replace(flag, "--disable-", "--enable-", 1)
		admin = append(slices.DeleteFunc(slices.Clone(admin), func(arg string) bool { return arg == opposite }), flag)
	} else {
		flag = ""
	}
	p.note(func(s *State) { s.OptionalArg = flag })
	return admin
}
