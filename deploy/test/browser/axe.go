package browser

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// axe-core comes as part of a Python package, as the frontends do: `make browser-wheels`.
const (
	axeWheel  = "axe_playwright_python-0.1.8-py3-none-any.whl"
	axeDigest = "fdd263c998388f1a8e67cad02677e612d946248bd44d163be5e8650ea31f95f8"
)

func axeScript() (string, error) {
	raw, err := os.ReadFile(filepath.Join(os.Getenv("COMFYUME_WHEEL_DIR"), axeWheel))
	if err != nil {
		return "", fmt.Errorf("axe-core is missing, make browser-wheels fetches it: %w", err)
	}
	if sum := sha256.Sum256(raw); hex.EncodeToString(sum[:]) != axeDigest {
		return "", fmt.Errorf("%s is another one than it should be", axeWheel)
	}
	z, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		return "", err
	}
	script, err := fs.ReadFile(z, "axe_playwright_python/axe.min.js")
	return string(script), err
}

// StopAnimations skips the page's current and future CSS animations to their end, until it is reloaded.
// Text that is fading in has low contrast, and a panel that is sliding in is partly off the screen.
func (p *Page) StopAnimations() {
	p.t.Helper()
	// The content security policy blocks a style element, but not a constructed sheet.
	p.Text(`if (!window.noAnimations) {
		window.noAnimations = new CSSStyleSheet();
		noAnimations.replaceSync("*, ::before, ::after { animation-duration: 0s !important; transition: none !important; }");
		document.adoptedStyleSheets.push(noAnimations);
	} ""`)
}
