# Draws soak.png from the tables of "redoubt chaos --soak". Run it in their directory.
set terminal pngcairo size 1100,1150 font "sans,10"
set output "soak.png"
set datafile separator tab
set multiplot layout 5,1 margins 0.07,0.98,0.05,0.97 spacing 0,0.045
set border 3 linecolor "gray40"
set tics nomirror
set grid ytics linecolor "gray85" linetype 1
set key at graph 1,1.17 horizontal reverse Left samplen 1

stats "nodes.tsv" using "seconds" nooutput
set xrange [0:STATS_max / 60]
set yrange [0:*]
set style line 1 linecolor "#0072b2" pointtype 7 pointsize 0.3
set style line 2 linecolor "#e69f00" pointtype 7 pointsize 0.3
minutes(x) = column("seconds") / 60

set label 1 "Data, MB" at graph 0,1.1 font "sans bold,11"
plot "nodes.tsv" using (minutes(0)):"limit_mb" linestyle 2 title "limit", \
     "" using (minutes(0)):"data_mb" linestyle 1 title "used"

set label 1 "Memory of each node, of 512 MB"
set yrange [0:512]
set ytics 128
plot "nodes.tsv" using (minutes(0)):"memory_mb" linestyle 1 title "process", \
     "" using (minutes(0)):"heap_without_cache_mb" linestyle 2 title "heap without the cache"

set label 1 "Disk of each node, of 4,096 MB"
set yrange [0:4096]
set ytics 1024
plot "nodes.tsv" using (minutes(0)):"disk_mb" linestyle 1 notitle

set label 1 "Open files and goroutines of each node"
set yrange [0:*]
set ytics autofreq
plot "nodes.tsv" using (minutes(0)):"open_files" linestyle 1 title "files", \
     "" using (minutes(0)):"goroutines" linestyle 2 title "goroutines"

set label 1 "Latency of writes in each five seconds, ms"
set xlabel "minutes"
set logscale y
set yrange [1:10000]
plot "latency.tsv" using (minutes(0)):"p99_ms" linestyle 2 title "99 %", \
     "" using (minutes(0)):"median_ms" linestyle 1 title "median"
