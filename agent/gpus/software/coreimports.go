package software

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

var (
	// coreImportFailed matches ComfyUI's line for one of its own node files. A node pack's has parentheses.
	coreImportFailed = regexp.MustCompile(`(?m)\bIMPORT FAILED: (\S+)$`)
	// missingDisplayLibrary matches the linker's error for libraries that a server without a screen may lack.
	missingDisplayLibrary = regexp.MustCompile(`\blib(GL|EGL|OpenGL|OSMesa|X|xcb|wayland)[\w.+-]*: cannot open shared object file`)
)

// openGLNodes needs graphics libraries, so it can fail on one machine and work on the next.
const openGLNodes = "nodes_glsl.py"

// CheckCoreImports fails if ComfyUI's output says that it could not import some of its own nodes.
// Nodes that need OpenGL or a display are exempt, because an older release would not bring them back.
func CheckCoreImports(output string) error {
	output = lastRun(output)
	var files []string
	cause := ""
	for _, failed := range coreImportFailed.FindAllStringSubmatch(output, -1) {
		file := failed[1]
		if reason := importError(output, file); file != openGLNodes && !missingDisplayLibrary.MatchString(reason) {
			files, cause = append(files, file), cmp.Or(cause, reason)
		}
	}
	if len(files) == 0 {
		return nil
	}
	const named = 3
	list := strings.Join(files[:min(len(files), named)], ", ")
	if len(files) > named {
		list += fmt.Sprintf(" and %d more", len(files)-named)
	}
	return fmt.Errorf("ComfyUI could not import its own nodes in %s: %s", list, cmp.Or(cause, "it gave no reason"))
}

// importError returns the exception that ComfyUI logged for one of its node files, or "".
func importError(output, file string) string {
	logged := regexp.MustCompile(`(?:Cannot import|comfy_entrypoint in) .*/` + regexp.QuoteMeta(file) + `(?: module for custom nodes)?: (.+)`)
	if found := logged.FindStringSubmatch(output); found != nil {
		return found[1]
	}
	return ""
}
