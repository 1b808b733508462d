// Package lines tests real coordinators and clients on slow, long and lossy lines, each host in a network namespace of
// its own. The tests need Linux, root and iproute2, and run only with -long:
//
//	go test ./lab/lines -long -v -run Downloads
//	go test ./lab/lines -long -v -run LargeResult -megabytes 100 -timeout 1h
//
// With -sheaf they measure another build of the program.
package lines
