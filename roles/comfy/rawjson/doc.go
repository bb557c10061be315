// Package rawjson takes JSON apart and changes it in place. It promises that bytes it does
// not have to change stay as they were: 64-bit seeds, "8.0", the order of keys, keys it
// has never heard of. It refuses what is too large or nested too deeply.
//
//	value.go     ordered objects, lists, strings; limits
//	spans.go     where values stand in a document, and what is put in their place
//	strings.go   all strings of a document
//	merge.go     one object of two
//	sanitize.go  NaN and Infinity of Python; text that is no UTF-8
package rawjson
