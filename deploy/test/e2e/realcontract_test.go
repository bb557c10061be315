//go:build real

package e2e_test

import "testing"

func TestRealComfyUIContract(t *testing.T) { checkContract(t, startPlainComfyUI) }
