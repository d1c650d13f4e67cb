"""What the judge must find. Prints `judge: ok` at the end."""
import unittest

from harness.judge import Judge


def judged(exactly_once, acknowledged, read, sent=range(10)):
    judge = Judge(exactly_once)
    for number in sent:
        judge.send(number, number % 2)
    for number, offset in acknowledged:
        judge.acknowledge(number, number % 2, offset)
    for number, partition, offset in read:
        judge.read(number, partition, offset)
    return " | ".join(judge.verdict())


class JudgeTest(unittest.TestCase):
    def test_nothing_is_wrong_where_all_is_there(self):
        self.assertEqual(judged(True, [(0, 0), (1, 0), (2, 1)], [(0, 0, 0), (2, 0, 1), (1, 1, 0)]), "")

    def test_what_was_not_acknowledged_may_be_lost(self):
        self.assertEqual(judged(True, [(0, 0)], [(0, 0, 0)]), "")

    def test_a_lost_record_is_found(self):
        self.assertIn("1 acknowledged records are lost or moved: [2]", judged(True, [(0, 0), (2, 1)], [(0, 0, 0)]))

    def test_a_moved_record_is_found(self):
        self.assertIn("lost or moved: [2]", judged(True, [(2, 1)], [(2, 0, 0)]))

    def test_without_an_offset_it_may_stand_anywhere_in_its_partition(self):
        self.assertEqual(judged(True, [(2, None)], [(2, 0, 5)]), "")
        self.assertIn("lost or moved: [2]", judged(True, [(2, None)], [(4, 0, 5)]))

    def test_a_record_that_is_there_twice_is_found_where_that_is_promised(self):
        read = [(0, 0, 0), (0, 0, 1)]
        self.assertIn("record 0 is there twice", judged(True, [(0, 0)], read))
        self.assertEqual(judged(False, [(0, 0)], read), "")

    def test_a_changed_order_is_found(self):
        self.assertIn("record 0 stands after 2", judged(True, [], [(2, 0, 0), (0, 0, 1)]))

    def test_two_acknowledgements_that_differ_are_found(self):
        self.assertIn("is acknowledged at", judged(True, [(0, 0), (0, 4)], [(0, 0, 0)]))

    def test_a_record_of_nobody_and_an_offset_read_twice_are_found(self):
        self.assertIn("was not sent to partition 1", judged(True, [], [(0, 1, 0)]))
        self.assertIn("is read after", judged(True, [], [(0, 0, 3), (2, 0, 3)]))


if __name__ == "__main__":
    if unittest.TextTestRunner(verbosity=0).run(unittest.defaultTestLoader.loadTestsFromTestCase(JudgeTest)).wasSuccessful():
        print("judge: ok")
