# Runs one file of Redis' test suite on a running server. .ci/redis-suite calls it, in the directory of Redis' sources:
#
#     tclsh redis-suite.tcl port unit/type/list [option of runtest ...]
#
# It prints each failure, each test that it leaves out with the reason, and the counts. The exit code is 1 if a test failed.

set options [lassign $argv port unit]
set argv [list --host 127.0.0.1 --port $port --durable --ignore-encoding {*}$options]

# The suite's helper ends with the code that spreads the files over processes. Only its procedures are needed.
set file [open tests/test_helper.tcl]
set helper [read $file]
close $file
eval [string range $helper 0 [string last "\nif \{\$::client\}" $helper]]
set ::test_server_fd {}

# A test is left out if its text matches a pattern.
set ::leftOut {
    "several sorted sets, ranges by member or ZRANDMEMBER" {\mz(union|inter|diff|rangestore|lexcount|randmember)|bylex}
    "the replication stream" {attach_to_replication_stream|replicaof}
    "scripts" {\m(eval|script) [^$]}
    "DEBUG" {debug (reload|loadaof|sleep)|should lazy expire keys}
    "Redis' directives" {MULTI with config error}
    "Redis' files" {r (dump|restore|save|bgrewriteaof|\$cmd)\M|config set appendonly}
    "other data types" {\mr (sadd|hset|xadd|xgroup|incr|getex|setbit)\M|nolist|keepttl|in 'set' command|setex z|"SET k1}
    "COPY, MOVE, RANDOMKEY, SORT or SWAPDB" {\mr (copy|move|randomkey|sort|swapdb)\M}
}
if {$unit ne "unit/type/zset"} {
    dict append ::leftOut "other data types" {|WRONGTYPE|DEL \+ SET} ;# the list that stands in for a string is of the right type
}

proc send_data_packet {fd status data {elapsed 0}} {
    switch $status {
        ok {incr ::passed}
        err {incr ::failed; puts "FAILED: [string range $data 0 600]"}
        ignore {leave_out "its tag" $data}
    }
}

proc leave_out {reason name} {
    dict incr ::reasons $reason
    puts "left out ($reason): $name"
}

rename test run_test
proc test {name code args} {
    foreach {reason pattern} $::leftOut {
        if {[regexp -nocase $pattern "$name $code $args"]} {
            return [leave_out $reason $name]
        }
    }
    if {$name eq "ZRANGE BYSCORE REV LIMIT"} {
        r zadd z1{t} 1 a 2 b 3 c 4 d ;# a test of ZRANGESTORE would have left this set
    }
    uplevel 1 [list run_test $name $code {*}$args]
}

# Commands that only tune Redis' internals are not sent.
rename ::redis::__dispatch__raw__ ::redis::send
proc ::redis::__dispatch__raw__ {id method arguments} {
    switch -glob -nocase -- "$method [lrange $arguments 0 1]" {
        "function flush" - "debug log *" - "debug quicklist-packed-threshold *" - "debug set-active-expire *" -
        "config set list-*" - "config set zset-*" - "config set save" {
            return OK
        }
        "config get list-*" - "config get zset-*" {
            return [list [lindex $arguments 1] 0]
        }
    }
    if {[info procs ::strings::[string tolower $method]] ne {}} {
        return [::strings::[string tolower $method] [list ::redis::send $id] {*}$arguments]
    }
    set reply [::redis::send $id $method $arguments]
    # One test expects its EXEC to run before the next command of another connection. Only a single thread makes that likely.
    if {$method eq "exec" && $::redis::deferred($id)} {
        after 200
    }
    return $reply
}

# Many tests use a string where any key would do. A list of one element stands in for it.
namespace eval strings {
    proc set {send key value {option {}} {time {}}} {
        {*}$send del [list $key]
        {*}$send rpush [list $key $value]
        if {$option ne {}} {
            {*}$send [dict get {ex expire px pexpire exat expireat pxat pexpireat} [string tolower $option]] [list $key $time]
        }
        return OK
    }
    proc setex {send key seconds value} {set $send $key $value ex $seconds}
    proc psetex {send key milliseconds value} {set $send $key $value px $milliseconds}
    proc mset {send args} {dict for {key value} $args {set $send $key $value}}
    proc get {send key} {{*}$send lindex [list $key 0]}
    proc mget {send args} {lmap key $args {get $send $key}}
}

lassign {0 0 {}} ::passed ::failed ::reasons
execute_test_file $unit
puts "$unit: $::passed passed, $::failed failed, [tcl::mathop::+ {*}[dict values $::reasons]] left out"
dict for {reason count} $::reasons {
    puts "  $count: $reason"
}
exit [expr {$::failed > 0}]
