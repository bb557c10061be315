// Package names is what things are called at one ComfyUI that many people use: their
// folders, inputs, models and results. It promises that nobody's name leads to another's
// files there, and that people see their own names only.
package names
