// Package templates is the workflows that a workshop gives everybody: those added from the
// dashboard, and those in the templates folders of its gateways. It promises that what is put into a folder is there for everybody
// a moment later, at every gateway; that pages can open them before any ComfyUI was ever
// there; and that a file which cannot be used disturbs nothing: what was there before stays,
// and the file is named.
package templates
