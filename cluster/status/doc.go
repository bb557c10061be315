// Package status is what people see of a workshop and may ask of it, as plain data: one
// shape for the dashboard, the command line's JSON and what nodes tell each other. It
// promises that a field which somebody reads stays where it is while the schema's number
// stays. It holds no decisions; sentences are made by who shows them.
package status
