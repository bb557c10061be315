// Package dashboard is what the instructor sees and what its buttons do: the tables, and
// beside them what each node says of itself. It promises that what is wrong stands there with
// what to do about it, the worst first, and that a machine which only runs jobs shows the
// workshop and steers nothing. How it looks is in ui.
package dashboard
