//go:build nodynamic

package picture

// Pictures from web pages. Without its tag this package would load the machine's own library into
// every process that begins, and make the binary one that needs the machine's C library.
import _ "github.com/gen2brain/avif"
